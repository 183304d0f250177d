// The same as counter.c, with two goroutines.
package main

import (
	"os"
	"sync"
	"time"
)

var inner, outer sync.Mutex
var counter int

//go:noinline
func load_counter() int {
	inner.Lock()
	defer inner.Unlock()
	return counter
}

//go:noinline
func store_counter(value int) bool {
	inner.Lock()
	defer inner.Unlock()
	isLost := counter != value-1
	counter = value
	return isLost
}

func increment(isSafe bool) {
	for isLost := false; !isLost; time.Sleep(3 * time.Millisecond) {
		if isSafe {
			outer.Lock()
		}
		isLost = store_counter(load_counter() + 1)
		if isSafe {
			outer.Unlock()
		}
	}
	println("an update was lost")
	os.Exit(1)
}

func main() {
	isSafe := os.Args[1] != "racy"
	go increment(isSafe)
	increment(isSafe)
}
