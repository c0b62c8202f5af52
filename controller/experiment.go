package controller

import "os"

var directWaits = os.Getenv("DIRECT") != ""
