package rehearsal

var CompareCheckpoint = compareCheckpoint
