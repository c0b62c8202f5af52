package harness

// ListController is the flag that lets an admin client work beside fake brokers. Without it, the client sends its requests to
// those brokers, which do not answer.
const ListController = "--list-controller"
