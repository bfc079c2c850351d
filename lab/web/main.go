// The lab's router and the application behind it.
//
//	web router URL   forwards ports 80 and 443 to the Endpoints that this URL of the API watches
//	web application  answers on port 8080 with the name of its node
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	account = "/var/run/secrets/kubernetes.io/serviceaccount/"
	secrets = "/etc/pki/tls/private/"
	// An answer takes this long, so that requests are under way whenever a router or an application is cut off.
	answerTime = 300 * time.Millisecond
	// An ending application serves this long, so that the routers learn of its end first.
	lingerTime = 5 * time.Second
)

func main() {
	told := make(chan os.Signal, 1)
	signal.Notify(told, syscall.SIGTERM)
	switch {
	case len(os.Args) == 3 && os.Args[1] == "router":
		route(os.Args[2], told)
	case len(os.Args) == 2 && os.Args[1] == "application":
		serve(told)
	default:
		log.Fatal("usage: web router URL | web application")
	}
}

// serve finishes its requests before it ends.
func serve(told <-chan os.Signal) {
	server := http.Server{Addr: ":8080", Handler: http.HandlerFunc(func(answer http.ResponseWriter, _ *http.Request) {
		time.Sleep(answerTime)
		fmt.Fprint(answer, os.Getenv("NODE_NAME"))
	})}
	go func() {
		if err := server.ListenAndServe(); err != http.ErrServerClosed {
			log.Fatal(err)
		}
	}()
	<-told
	time.Sleep(lingerTime)
	server.Shutdown(context.Background())
}

// route ends at once when it is told to, and so cuts the requests that a load balancer has still sent it.
func route(watchURL string, told <-chan os.Signal) {
	var endpoints atomic.Pointer[[]string]
	var turn atomic.Uint64
	go func() {
		for ; ; time.Sleep(200 * time.Millisecond) {
			if err := watch(watchURL, &endpoints); err != io.EOF {
				log.Print(err)
			}
		}
	}()
	transport := &http.Transport{DisableKeepAlives: true}
	forward := http.HandlerFunc(func(answer http.ResponseWriter, request *http.Request) {
		known := endpoints.Load()
		if known == nil || len(*known) == 0 {
			http.Error(answer, "Application is not available", http.StatusServiceUnavailable)
			return
		}
		target := (*known)[turn.Add(1)%uint64(len(*known))]
		proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: target})
		proxy.Transport = transport
		answer.Header().Set("X-Router", os.Getenv("NODE_NAME"))
		proxy.ServeHTTP(answer, request)
	})
	ready := http.HandlerFunc(func(answer http.ResponseWriter, _ *http.Request) {
		if endpoints.Load() == nil {
			http.Error(answer, "the endpoints are not known yet", http.StatusServiceUnavailable)
		}
	})
	// the health checks of the load balancers would each be logged as a failed handshake
	secure := http.Server{Addr: ":443", Handler: forward, ErrorLog: log.New(io.Discard, "", 0)}
	go func() { log.Fatal(http.ListenAndServe(":80", forward)) }()
	go func() { log.Fatal(secure.ListenAndServeTLS(secrets+"tls.crt", secrets+"tls.key")) }()
	go func() { log.Fatal(http.ListenAndServe(":1936", ready)) }()
	<-told
}

// watch stores the ready addresses of each event, until the API ends the watch.
func watch(watchURL string, endpoints *atomic.Pointer[[]string]) error {
	authority, err := os.ReadFile(account + "ca.crt")
	if err != nil {
		return err
	}
	token, err := os.ReadFile(account + "token")
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority)
	request, err := http.NewRequest(http.MethodGet, watchURL+"&timeoutSeconds=20", nil)
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+string(token))
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots, ServerName: "kubernetes"}, DisableKeepAlives: true}
	answer, err := (&http.Client{Transport: transport, Timeout: 25 * time.Second}).Do(request)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return fmt.Errorf("the API answers %s", answer.Status)
	}
	for events := json.NewDecoder(answer.Body); ; {
		var event struct {
			Type   string
			Object struct {
				Subsets []struct{ Addresses []struct{ IP string } }
			}
		}
		if err := events.Decode(&event); err != nil {
			return err
		}
		if event.Type == "ERROR" {
			return io.EOF
		}
		var addresses []string
		for _, subset := range event.Object.Subsets {
			for _, address := range subset.Addresses {
				addresses = append(addresses, net.JoinHostPort(address.IP, "8080"))
			}
		}
		endpoints.Store(&addresses)
	}
}
