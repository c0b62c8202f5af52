package client

// This file helps to print a command that the user can run next.

// ConnectionFlags returns the flags with which a further command reaches the same cluster.
func (f Flags) ConnectionFlags() (flags []string) {
	if f.Server != "" {
		flags = append(flags, "--server="+f.Server)
	}
	if f.CommandConfig != "" {
		flags = append(flags, "--command-config="+f.CommandConfig)
	}
	return flags
}
