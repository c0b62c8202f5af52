package main

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"yakt/controller"
)

func TestCoveragePageListsEachAPI(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/coverage.md")
	if err != nil {
		t.Fatal(err)
	}
	var listed []string
	row := regexp.MustCompile(`(?m)^\| (\d+) \| \w+ \| ([\d–]+) \|`)
	for _, cells := range row.FindAllStringSubmatch(string(page), -1) {
		listed = append(listed, cells[1]+" "+cells[2])
	}
	var served []string
	for _, v := range controller.Versions() {
		versions := fmt.Sprintf("%d–%d", v.Min, v.Max)
		if v.Min == v.Max {
			versions = fmt.Sprint(v.Min)
		}
		served = append(served, fmt.Sprintf("%d %s", v.Key, versions))
	}
	slices.Sort(listed)
	slices.Sort(served)
	if !slices.Equal(listed, served) {
		t.Errorf("the page lists\n%s\nbut a node serves\n%s", strings.Join(listed, "\n"), strings.Join(served, "\n"))
	}
}
