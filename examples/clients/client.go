// A gong client for a server that handles GET /key and PUT /key. Its argument is HOST:PORT.
package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"os"
	"syscall"
)

type request struct {
	ID   int
	F    string
	Args []json.RawMessage
}

// Without idle connections, the HTTP library never repeats a request.
var client = http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

func perform(r request) (json.RawMessage, error) {
	var key string
	if err := json.Unmarshal(r.Args[0], &key); err != nil {
		return nil, err
	}
	method, value := "GET", []byte{}
	if r.F == "put" {
		method, value = "PUT", r.Args[1]
	}
	address := "http://" + os.Args[1] + "/" + url.PathEscape(key)
	call, err := http.NewRequest(method, address, bytes.NewReader(value))
	if err != nil {
		return nil, err
	}
	response, err := client.Do(call)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	switch status := response.StatusCode; {
	case method == "GET" && status == 200:
		return io.ReadAll(response.Body)
	case method == "GET" && status == 404, method == "PUT" && status < 300:
		return nil, nil
	}
	return nil, errors.New(response.Status)
}

func main() {
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	message := map[string]any{"methods": []string{"get", "put"}}
	for {
		if err := output.Encode(message); err != nil {
			panic(err)
		}
		var r request
		if input.Decode(&r) != nil {
			return // gong has closed the client
		}
		if result, err := perform(r); err != nil {
			refused := errors.Is(err, syscall.ECONNREFUSED)
			message = map[string]any{"id": r.ID, "error": err.Error(), "definite": refused}
		} else {
			message = map[string]any{"id": r.ID, "result": result}
		}
	}
}
