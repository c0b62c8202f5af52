package security

import "yakt/wire"

func (l *Listener) CheckController(p wire.Peer) error { return l.checkController(p) }
