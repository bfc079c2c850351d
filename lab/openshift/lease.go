package main

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"time"
)

// What the annotation of a lease holds: kubernetes 1.11 staging/src/k8s.io/client-go/tools/leaderelection/resourcelock/interface.go.
type record struct {
	HolderIdentity       string    `json:"holderIdentity"`
	LeaseDurationSeconds int       `json:"leaseDurationSeconds"`
	AcquireTime          time.Time `json:"acquireTime"`
	RenewTime            time.Time `json:"renewTime"`
	LeaderTransitions    int       `json:"leaderTransitions"`
}

const (
	annotation = "control-plane.alpha.kubernetes.io/leader"
	duration   = 15 * time.Second
	renew      = 10 * time.Second
	retry      = 2 * time.Second
)

type lease struct {
	client         http.Client
	url, name, own string
	// the last record that was seen, and when by this clock: others' clocks are not trusted
	seen   record
	seenAt time.Time
}

// hold takes and keeps a lease that is an annotation of a ConfigMap, in the name of the host alone, as 3.11's controllers do beside those of the
// kube-controller-manager and the scheduler; it returns when the lease is lost, for which 3.11 ends (origin pkg/cmd/server/origin/leaderelection.go).
func hold(name, config string) error {
	host, err := os.Hostname()
	if err != nil {
		return err
	}
	at := func(file string) string { return filepath.Join(config, file) }
	roots, err := pool(at("ca.crt"))
	if err != nil {
		return err
	}
	own, err := tls.LoadX509KeyPair(at("openshift-master.crt"), at("openshift-master.key"))
	if err != nil {
		return err
	}
	kubeconfig, err := os.ReadFile(at("openshift-master.kubeconfig"))
	if err != nil {
		return err
	}
	found := regexp.MustCompile(`server: "?([^"\s]+)`).FindSubmatch(kubeconfig)
	if found == nil {
		return fmt.Errorf("openshift-master.kubeconfig names no server")
	}
	server := string(found[1])
	one := lease{
		client: http.Client{
			Timeout:   5 * time.Second,
			Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{own}}},
		},
		url:  server + "/api/v1/namespaces/kube-system/configmaps",
		name: name,
		own:  host,
	}
	held := false
	for last := time.Now(); ; time.Sleep(retry) {
		ours, err := one.try()
		switch {
		case err == nil && ours:
			held, last = true, time.Now()
		case held && (err == nil || time.Since(last) > renew):
			return fmt.Errorf("leaderelection lost: %v", err)
		}
	}
}

// try takes the lease when it is free or ours.
func (one *lease) try() (bool, error) {
	var object map[string]any
	status, err := one.send(http.MethodGet, one.url+"/"+one.name, nil, &object)
	if err != nil {
		return false, err
	}
	now := time.Now()
	next := record{HolderIdentity: one.own, LeaseDurationSeconds: int(duration.Seconds()), AcquireTime: now, RenewTime: now}
	if status == http.StatusNotFound {
		object = map[string]any{"apiVersion": "v1", "kind": "ConfigMap", "metadata": map[string]any{"name": one.name, "annotations": map[string]any{annotation: words(next)}}}
		status, err = one.send(http.MethodPost, one.url, object, nil)
		return err == nil && status == http.StatusCreated, err
	}
	if status != http.StatusOK {
		return false, fmt.Errorf("HTTP %d", status)
	}
	metadata, _ := object["metadata"].(map[string]any)
	annotations, _ := metadata["annotations"].(map[string]any)
	text, _ := annotations[annotation].(string)
	var there record
	if json.Unmarshal([]byte(text), &there) == nil && there != one.seen {
		one.seen, one.seenAt = there, now
	}
	if there.HolderIdentity == one.own {
		next.AcquireTime, next.LeaderTransitions = there.AcquireTime, there.LeaderTransitions
	} else {
		if there.HolderIdentity != "" && now.Before(one.seenAt.Add(duration)) {
			return false, nil
		}
		next.LeaderTransitions = there.LeaderTransitions + 1
	}
	if annotations == nil {
		annotations = map[string]any{}
		metadata["annotations"] = annotations
	}
	annotations[annotation] = words(next)
	status, err = one.send(http.MethodPut, one.url+"/"+one.name, object, nil)
	if err == nil && status != http.StatusOK {
		err = fmt.Errorf("HTTP %d", status)
	}
	return err == nil, err
}

func words(one record) string {
	text, _ := json.Marshal(one)
	return string(text)
}

func (one *lease) send(method, url string, body, into any) (int, error) {
	text, err := json.Marshal(body)
	if err != nil {
		return 0, err
	}
	request, err := http.NewRequest(method, url, bytes.NewReader(text))
	if err != nil {
		return 0, err
	}
	request.Header.Set("Content-Type", "application/json")
	answer, err := one.client.Do(request)
	if err != nil {
		return 0, err
	}
	defer answer.Body.Close()
	read, err := io.ReadAll(answer.Body)
	if err == nil && into != nil && answer.StatusCode == http.StatusOK {
		err = json.Unmarshal(read, into)
	}
	return answer.StatusCode, err
}
