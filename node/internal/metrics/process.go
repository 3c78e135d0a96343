package metrics

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
)

// WatchProcess registers the version of the running program, and the standard metrics of the Go runtime and the process.
func WatchProcess(r prometheus.Registerer, release, commit string, protocol uint64) {
	r.MustRegister(
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "coffer_build_info", Help: "Always 1. The labels are this node's release, its commit and the newest protocol version that it supports.",
			ConstLabels: prometheus.Labels{"release": release, "commit": commit, "protocol": strconv.FormatUint(protocol, 10)},
		}, func() float64 { return 1 }),
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
	)
}
