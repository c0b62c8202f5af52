// Command release writes the files of a release that are not in the repository, into the folder
// that its argument names. goreleaser and the Dockerfile run it at the top of the module.
//
//	THIRD-PARTY.txt  the dependencies of the program with their licenses; see notices.go
//	image.tar        everything in the image except the program; see image.go
//	java-home        the folder for JAVA_HOME in the archives; see package javahome
package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// noticesFile is the name of the list of dependencies, beside the program and inside the image.
const noticesFile = "THIRD-PARTY.txt"

// javaLink is the link by which Kafka's scripts start the program, in an archive and in the image.
const javaLink = "java-home/bin/java"

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: go run ./cmd/internal/release DIR")
		os.Exit(2)
	}

	if err := write(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
}

// write creates the folder dir, and puts the files into it.
func write(dir string) error {
	license, err := os.ReadFile("LICENSE")
	if err != nil {
		return fmt.Errorf("%w; run this command at the top of the module", err)
	}
	thirdParty, err := notices()
	if err != nil {
		return err
	}
	image, err := imageFiles(license, thirdParty)
	if err != nil {
		return err
	}

	return errors.Join(
		os.MkdirAll(dir, 0o755),
		os.WriteFile(filepath.Join(dir, noticesFile), thirdParty, 0o644),
		os.WriteFile(filepath.Join(dir, "image.tar"), image, 0o644),
		writeJavaLink(dir),
	)
}

// writeJavaLink creates the link as an archive has it, where the program is beside the folder java-home.
func writeJavaLink(dir string) error {
	link := filepath.Join(dir, javaLink)
	if err := os.MkdirAll(filepath.Dir(link), 0o755); err != nil {
		return err
	}

	err := os.Symlink("../../yakt", link)
	if errors.Is(err, os.ErrExist) {
		return nil // The build for another platform has created it.
	}
	return err
}
