package main

import "github.com/alecthomas/kong"

// longHelp has the help texts that are too long for a struct tag.
var longHelp = kong.Vars{
	"dump_file_help":      "Log segments (.log), snapshots (.checkpoint) or a stopped controller's data directory.",
	"quorum_server_help":  "Any running controller (default: 127.0.0.1:5010).",
	"command_config_help": "Properties file with the keys for TLS and SASL, the same as for Kafka's tools.",
	"follow_from_help":    "Running controllers, one is enough. The command copies their log as a broker does.",
	"quorum_remove_help":  "The controller to remove. Add its directory id if two controllers have the same id.",
	"recover_dir_help": "The data directory of a stopped controller. Choose the one with the highest last epoch, " +
		"then the highest offset.",

	"migrate_config_help": "Properties file of an old controller, to compare the settings that no log has.",
	"migrate_dir_help": "The log directory of a stopped Apache controller, with meta.properties in it. " +
		"If all of them are lost, use a broker's.",
	"migrate_to_help":   "The directory to write: a new or empty one. It gets one folder for each controller.",
	"migrate_addr_help": "Address of the new node for brokers and other controllers (default: that of the old one).",

	"signpost_config_help": "Properties file of the old controller, if it has TLS or SASL for brokers.",
	"restore_addr_help": "Address of the new node for brokers and other controllers (default: that of the old " +
		"controller with this id).",

	"node_id_help": "Id of this node. No other controller or broker may have it (default: 1).",
	"addr_help": "Address to listen on, for all protocols. Port 0 selects a free port " +
		"(default: 127.0.0.1:5010).",
	"advertise_help": "Address for brokers, clients and other controllers (default: the address of -a).",
	"listener_name_help": "Name of the listener, the first in the brokers' controller.listener.names " +
		"(default: CONTROLLER).",
	"peers_help": "Members of the quorum to join. Only a node with an empty data directory uses them.",
	"wait_help":  "With -e: wait for 'yakt quorum add' instead of joining at once.",
	"data_dir_help": "Data directory. An empty one starts a new cluster, unless -e or the properties file names " +
		"other controllers (default: yakt-data/ID).",
	"cluster_id_help": "Id for a new cluster, 22 characters (default: random).",
	"metadata_version_help": "Kafka's metadata.version for a new cluster, up to 4.4-IV2. Kafka 4.0 brokers need " +
		"4.0-IV3 or lower (default: 4.3-IV0).",
	"add_scram_help": "User for a new cluster, as for Kafka's format tool, or a file with one on each line. " +
		"Can be repeated.",
	"config_help": "Properties file of an Apache Kafka controller. Flags override it.",
	"http_help":   "Allowed HTTP requests: none (off), only reads (read) or all (full) (default: full).",
	"health_help": "Separate address for /livez, /readyz and /metrics, without a login (default: on 127.0.0.1 if " +
		"clients need certificates).",
	"list_controller_help": "Include the active controller in the metadata for clients. Use =false to hide it " +
		"(default: true).",
	"log_level_help": "Lowest level to log: debug, info, warn or error (default: info).",
}
