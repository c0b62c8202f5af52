package report

// UnnamedBroker replaces a whole list of broker ids for a caller that may only know that the list is not empty.
const UnnamedBroker int32 = -1
