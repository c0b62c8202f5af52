package properties_test

import (
	"fmt"
	"log"

	"yakt/records/properties"
)

func ExampleParse() {
	const file = `# A colon works like an equals sign, and a backslash continues a line.
node.id: 1
controller.quorum.voters = 1@a.example:9093,\
    2@b.example:9093
`
	parsed, err := properties.Parse([]byte(file), properties.Latin1)
	if err != nil {
		log.Fatal(err)
	}
	for _, p := range parsed {
		fmt.Printf("line %d: %s is %s\n", p.Line, p.Key, p.Value)
	}
	// Output:
	// line 2: node.id is 1
	// line 3: controller.quorum.voters is 1@a.example:9093,2@b.example:9093
}
