// Generates the load of `make bench-s3db` for etcd and for the REST service of s3db, and that of `make bench-peers` for
// S3 servers. All get their load from the same separate program, so that only the servers are compared. Prints the result
// as one line of JSON.
package main

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math"
	"os"
	"sort"
	"strings"
	"sync"
	"time"
)

// Call makes one call for client c with the given key.
type Call func(c int, key string) error

type Load struct {
	endpoint  string
	tls       *tls.Config
	operation string
	clients   int
	keys      int
	value     []byte
}

func main() {
	target := flag.String("target", "", "etcd, rest or s3")
	endpoint := flag.String("endpoint", "", "URL of the member that leads; s3: URLs of all gateways, with commas")
	ca := flag.String("ca", "", "PEM file; not needed for plain HTTP")
	serverName := flag.String("server-name", "", "in its certificate, if it isn't the host")
	operation := flag.String("operation", "put", "put, get or stale; s3: create, put, get, head or list")
	clients := flag.Int("clients", 1, "each makes one call at a time")
	seconds := flag.Float64("seconds", 3, "of load")
	calls := flag.Int("calls", math.MaxInt, "ends the load before its time is over")
	keys := flag.Int("keys", 5000, "distinct")
	valueBytes := flag.Int("value-bytes", 256, "")
	evicted := flag.String("evict", "", "sends no load, but removes the files below this directory from the page cache")
	flag.Parse()
	if *evicted != "" {
		if err := evict(*evicted); err != nil {
			log.Fatal(err)
		}
		return
	}

	pool := x509.NewCertPool()
	if !strings.HasPrefix(*endpoint, "http:") {
		pem, err := os.ReadFile(*ca)
		if err != nil {
			log.Fatal(err)
		}
		pool.AppendCertsFromPEM(pem)
	}
	load := Load{
		endpoint:  *endpoint,
		tls:       &tls.Config{RootCAs: pool, ServerName: *serverName},
		operation: *operation,
		clients:   *clients,
		keys:      *keys,
		value:     []byte(strings.Repeat("\x07", *valueBytes)),
	}
	var call Call
	switch *target {
	case "etcd":
		call = etcd(load)
	case "rest":
		call = rest(load)
	case "s3":
		call = s3(load)
	default:
		log.Fatalf("no target %q", *target)
	}
	report(run(call, load, *calls, time.Duration(*seconds*float64(time.Second))))
}

// run makes calls until the time is over or all are made. It returns the milliseconds of each call and of the whole run.
func run(call Call, load Load, calls int, during time.Duration) ([]float64, float64) {
	var group sync.WaitGroup
	latencies := make([][]float64, load.clients)
	start := time.Now()
	end := start.Add(during)
	for c := range load.clients {
		group.Add(1)
		go func() {
			defer group.Done()
			for n := c; n < calls && time.Now().Before(end); n += load.clients {
				began := time.Now()
				if err := call(c, fmt.Sprintf("key-%028d", n%load.keys)); err != nil {
					log.Fatal(err)
				}
				latencies[c] = append(latencies[c], milliseconds(time.Since(began)))
			}
		}()
	}
	group.Wait()
	elapsed := milliseconds(time.Since(start))
	var all []float64
	for _, some := range latencies {
		all = append(all, some...)
	}
	return all, elapsed
}

func report(latencies []float64, elapsed float64) {
	sort.Float64s(latencies)
	at := func(q float64) float64 { return latencies[int(float64(len(latencies)-1)*q)] }
	calls := float64(len(latencies))
	figures := map[string]float64{
		"calls": calls, "perSecond": calls * 1000 / elapsed, "p50Ms": at(0.5), "p99Ms": at(0.99),
	}
	if err := json.NewEncoder(os.Stdout).Encode(figures); err != nil {
		log.Fatal(err)
	}
}

func milliseconds(d time.Duration) float64 {
	return float64(d.Microseconds()) / 1000
}
