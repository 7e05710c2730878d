// SPDX-License-Identifier: Apache-2.0

// hash.go FILE - hashes a file on a fleet: submits the job, waits for it and prints the result.
package main

import (
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
)

type job struct {
	State string
	Links struct{ Self, Result string }
	Value string // of a result
}

func setting(name, fallback string) string {
	if value := os.Getenv(name); value != "" {
		return value
	}
	return fallback
}

// call returns the decoded response. It exits on an HTTP error, or if the job failed or was cancelled.
func call(method, path string, body io.Reader) (result job) {
	request, err := http.NewRequest(method, setting("MILLRACE_URL", "http://127.0.0.1:8080")+path, body)
	if err != nil {
		log.Fatal(err)
	}
	request.Header.Set("Authorization", "Bearer "+os.Getenv("MILLRACE_API_KEY"))
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		log.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		log.Fatal(err)
	}
	if response.StatusCode >= 400 {
		log.Fatal(string(text)) // {"code":...,"detail":...}
	}
	if err := json.Unmarshal(text, &result); err != nil {
		log.Fatal(err)
	}
	if result.State == "failed" || result.State == "cancelled" {
		log.Fatal(string(text))
	}
	return result
}

func main() {
	file, err := os.Open(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	job := call("PUT", "/enqueue?iterations=1000", file)
	for self := job.Links.Self; job.State != "completed"; {
		job = call("GET", self+"?wait=50", nil) // answered when the job ends, or after 50 seconds
	}
	fmt.Println(call("GET", job.Links.Result, nil).Value)
}
