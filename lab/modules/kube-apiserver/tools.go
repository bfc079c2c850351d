//go:build tools
package k8s
import (
	_ "k8s.io/kubernetes/cmd/kube-apiserver"
)
