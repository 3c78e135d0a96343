package api_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
)

func TestEveryRouteHasAClass(t *testing.T) {
	h := api.New(apitest.NewWithKeys(t), api.Config{Web: map[string]http.Handler{"GET /_/app.js": http.NotFoundHandler()}})
	served := api.RouteClasses(h)
	for pattern, class := range served {
		if class == "" {
			t.Errorf("%s has no class of limit: add it to routeClasses", pattern)
		}
	}
	for _, pattern := range append(api.DeclaredRoutes(), "GET /_/app.js") {
		if _, ok := served[pattern]; !ok {
			t.Errorf("%s has a class, but is not served", pattern)
		}
	}
	for path, methods := range readSpec(t, h).Paths {
		for method := range methods {
			if pattern := strings.ToUpper(method) + " " + path; served[pattern] == "" {
				t.Errorf("%s is documented, but is not in the route table", pattern)
			}
		}
	}
}
