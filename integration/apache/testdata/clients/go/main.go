// This is the application of ../README.md with three libraries. Arguments: library, bootstrap addresses, name.
package main

import (
	"bufio"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
)

// The size of each topic.
const (
	partitions = 4
	replicas   = 2
)

// application has the commands.
type application interface {
	brokers() (ids []int32, err error)
	create(topic string) error
	describe(topic string) (led int, err error)
	produce(value string) error
	subscribe() error
}

var libraries = map[string]func(bootstrap []string, name string) (application, error){
	"franz-go": newFranzGo,
	"sarama":   newSarama,
	"kafka-go": newKafkaGo,
}

func main() {
	library, bootstrap, name := os.Args[1], strings.Split(os.Args[2], ","), os.Args[3]
	app, err := libraries[library](bootstrap, name)
	if err != nil {
		log.Fatal(err)
	}
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		if result, err := run(app, input.Text()); err != nil {
			fmt.Println("reply failed", err)
		} else {
			fmt.Println("reply ok", result)
		}
	}
}

func run(app application, line string) (result string, err error) {
	command, argument, _ := strings.Cut(line, " ")
	switch command {
	case "brokers":
		ids, err := app.brokers()
		return strings.Trim(fmt.Sprint(ids), "[]"), err
	case "create":
		return "", app.create(argument)
	case "describe":
		led, err := app.describe(argument)
		return strconv.Itoa(led), err
	case "produce":
		return "", app.produce(argument)
	case "subscribe":
		return "", app.subscribe()
	}
	return "", fmt.Errorf("unknown command %s", command)
}
