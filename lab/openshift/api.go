package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// front passes requests on to a kube-apiserver, as the user whose certificate came with them.
type front struct {
	upstream string
	clients  x509.VerifyOptions
	// for users with a certificate, who are named to the upstream in headers; for all others; and for connections that become something else
	trusted, plain, upgrading http.RoundTripper
}

// serve answers until it fails. As with any program that opens its port when it can serve, nobody is let in before.
func serve(listen, upstream, config string) error {
	at := func(name string) string { return filepath.Join(config, name) }
	for {
		connection, err := net.Dial("tcp", upstream)
		if err == nil {
			connection.Close()
			break
		}
		time.Sleep(100 * time.Millisecond)
	}
	roots, err := pool(at("ca.crt"))
	if err != nil {
		return err
	}
	proxy, err := tls.LoadX509KeyPair(at("aggregator-front-proxy.crt"), at("aggregator-front-proxy.key"))
	if err != nil {
		return err
	}
	transport := func(http2 bool, certificates ...tls.Certificate) *http.Transport {
		return &http.Transport{
			TLSClientConfig:     &tls.Config{RootCAs: roots, ServerName: "kubernetes", Certificates: certificates},
			ForceAttemptHTTP2:   http2,
			DisableCompression:  true,
			MaxIdleConnsPerHost: 100,
		}
	}
	own := front{
		upstream:  upstream,
		clients:   x509.VerifyOptions{Roots: roots, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}},
		trusted:   transport(true, proxy),
		plain:     transport(true),
		upgrading: transport(false, proxy),
	}
	port, err := shared.Listen(context.Background(), "tcp4", listen)
	if err != nil {
		return err
	}
	server := http.Server{Handler: own, TLSConfig: &tls.Config{ClientAuth: tls.RequestClientCert, ClientCAs: roots}}
	return server.ServeTLS(port, at("master.server.crt"), at("master.server.key"))
}

// Both listen on one port, the upstream at a loopback address of its own: an API's port is what it puts into the Endpoints.
var shared = net.ListenConfig{Control: func(_, _ string, socket syscall.RawConn) error {
	const reusePort = 15
	var failed error
	if err := socket.Control(func(descriptor uintptr) {
		failed = syscall.SetsockoptInt(int(descriptor), syscall.SOL_SOCKET, reusePort, 1)
	}); err != nil {
		return err
	}
	return failed
}}

func pool(path string) (*x509.CertPool, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("%s holds no certificate", path)
	}
	return roots, nil
}

func (own front) ServeHTTP(answer http.ResponseWriter, request *http.Request) {
	user := own.userOf(request)
	for name := range request.Header {
		if strings.HasPrefix(name, "X-Remote-") {
			request.Header.Del(name)
		}
	}
	if user != nil {
		request.Header.Set("X-Remote-User", user.Subject.CommonName)
		request.Header["X-Remote-Group"] = user.Subject.Organization
	}
	switch words := strings.Split(strings.Trim(request.URL.Path, "/"), "/"); {
	case words[0] == "readyz" || words[0] == "livez":
		// kubernetes 1.11 staging/src/k8s.io/apiserver/pkg/server/healthz.go: there is /healthz and what is below it, no more
		if user == nil {
			refuse(answer, http.StatusForbidden, "Forbidden", fmt.Sprintf("forbidden: User \"system:anonymous\" cannot get path %q", request.URL.Path))
		} else {
			http.NotFound(answer, request)
		}
		return
	case request.URL.Path == "/healthz/ready":
		// what a stock apiserver.yaml asks: openshift-ansible roles/openshift_control_plane/files/apiserver.yaml
		own.ready(answer, request)
		return
	case request.Method == http.MethodPost && len(words) == 7 && words[4] == "pods" && words[6] == "eviction":
		if status, why := own.evictable(request, words[3], words[5], user != nil); status != 0 {
			refuse(answer, status, map[int]string{429: "TooManyRequests"}[status], why)
			return
		}
	}
	own.pass(request, user != nil).ServeHTTP(answer, request)
}

// userOf is the certificate that came with a request, if this cluster's authority signed it for a client.
func (own front) userOf(request *http.Request) *x509.Certificate {
	if len(request.TLS.PeerCertificates) == 0 {
		return nil
	}
	certificate := request.TLS.PeerCertificates[0]
	if _, err := certificate.Verify(own.clients); err != nil {
		return nil
	}
	return certificate
}

// pass sends a short answer on in one piece, as the API itself does: none is cut when it ends. What has no length, like a watch, passes at once.
func (own front) pass(request *http.Request, trusted bool) http.Handler {
	return &httputil.ReverseProxy{
		Rewrite: func(to *httputil.ProxyRequest) {
			to.SetURL(&url.URL{Scheme: "https", Host: own.upstream})
			to.Out.Host = to.In.Host
		},
		Transport: own.transport(request, trusted),
		// a connection that breaks is seen as one
		ErrorHandler: func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) },
	}
}

func (own front) transport(request *http.Request, trusted bool) http.RoundTripper {
	switch {
	case request.Header.Get("Upgrade") != "":
		return own.upgrading
	case trusted:
		return own.trusted
	default:
		return own.plain
	}
}

func (own front) ready(answer http.ResponseWriter, request *http.Request) {
	request.Header["X-Remote-User"], request.Header["X-Remote-Group"] = []string{"system:admin"}, []string{"system:masters"}
	status, text, err := own.ask(request, own.trusted, "/readyz", nil)
	if err != nil || status != http.StatusOK {
		http.Error(answer, fmt.Sprintf("not ready: %d %v\n%s", status, err, text), http.StatusInternalServerError)
		return
	}
	fmt.Fprint(answer, "ok")
}

// ask gets a path of the upstream with the headers of a request: as the same user.
func (own front) ask(request *http.Request, through http.RoundTripper, path string, query url.Values) (int, []byte, error) {
	to := url.URL{Scheme: "https", Host: own.upstream, Path: path, RawQuery: query.Encode()}
	asked, err := http.NewRequestWithContext(request.Context(), http.MethodGet, to.String(), nil)
	if err != nil {
		return 0, nil, err
	}
	for _, name := range []string{"Authorization", "X-Remote-User", "X-Remote-Group"} {
		if values, there := request.Header[name]; there {
			asked.Header[name] = values
		}
	}
	asked.Header.Set("Accept", "application/json")
	answer, err := through.RoundTrip(asked)
	if err != nil {
		return 0, nil, err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	return answer.StatusCode, text, err
}

type budgets struct {
	Items []struct {
		Metadata struct{ Name string }
		Spec     struct {
			Selector struct {
				MatchLabels      map[string]string
				MatchExpressions []struct {
					Key, Operator string
					Values        []string
				}
			}
		}
		Status struct{ DisruptionsAllowed int }
	}
}

// evictable: 0, or the status with which 1.11 refuses to evict a pod that has finished. It counts such pods against their budgets, as the others:
// kubernetes 1.11 pkg/registry/core/pod/storage/eviction.go.
func (own front) evictable(request *http.Request, namespace, name string, trusted bool) (int, string) {
	through := own.transport(request, trusted)
	get := func(path string, query url.Values, into any) bool {
		status, text, err := own.ask(request, through, path, query)
		return err == nil && status == http.StatusOK && json.Unmarshal(text, into) == nil
	}
	pods := "/api/v1/namespaces/" + namespace + "/pods"
	var pod struct{ Status struct{ Phase string } }
	var found budgets
	if !get(pods+"/"+name, nil, &pod) || (pod.Status.Phase != "Succeeded" && pod.Status.Phase != "Failed") {
		return 0, ""
	}
	if !get("/apis/policy/v1/namespaces/"+namespace+"/poddisruptionbudgets", nil, &found) {
		return 0, ""
	}
	held, allowed := 0, 0
	for _, budget := range found.Items {
		var words []string
		for key, value := range budget.Spec.Selector.MatchLabels {
			words = append(words, key+"="+value)
		}
		for _, one := range budget.Spec.Selector.MatchExpressions {
			values := " (" + strings.Join(one.Values, ",") + ")"
			words = append(words, map[string]string{"In": one.Key + " in" + values, "NotIn": one.Key + " notin" + values, "Exists": one.Key, "DoesNotExist": "!" + one.Key}[one.Operator])
		}
		var selected struct{ Items []struct{} }
		query := url.Values{"labelSelector": {strings.Join(words, ",")}, "fieldSelector": {"metadata.name=" + name}}
		if get(pods, query, &selected) && len(selected.Items) > 0 {
			held, allowed = held+1, budget.Status.DisruptionsAllowed
		}
	}
	switch {
	case held > 1:
		return http.StatusInternalServerError, "This pod has more than one PodDisruptionBudget, which the eviction subresource does not support."
	case held == 1 && allowed == 0:
		return http.StatusTooManyRequests, "Cannot evict pod as it would violate the pod's disruption budget."
	}
	return 0, ""
}

func refuse(answer http.ResponseWriter, status int, reason, message string) {
	answer.Header().Set("Content-Type", "application/json")
	answer.WriteHeader(status)
	json.NewEncoder(answer).Encode(map[string]any{
		"kind": "Status", "apiVersion": "v1", "metadata": struct{}{}, "status": "Failure", "message": message, "reason": reason, "code": status,
	})
}
