package objectstore

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestOnlyAnObjectMayExceedTheLimitOfResponses(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(make([]byte, maxQueryBytes+1)) }))
	defer server.Close()
	client := &http.Client{Transport: &transport{next: server.Client().Transport}}
	for _, method := range []string{http.MethodGet, http.MethodPost, http.MethodPut, http.MethodDelete} {
		request, err := http.NewRequestWithContext(t.Context(), method, server.URL, nil)
		if err != nil {
			t.Fatal(err)
		}
		response, err := client.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.Copy(io.Discard, response.Body); (err == nil) != (method == http.MethodGet) {
			t.Errorf("%s: %v", method, err)
		}
		_ = response.Body.Close()
	}
}
