package balance

import (
	"strings"
	"testing"

	"yakt/controller/report"
)

func TestTableOfBrokersRoundsAllSizes(t *testing.T) {
	const mib = 1 << 20
	brokers := make([]report.BrokerLoad, 2)
	brokers[0].Now.Bytes, brokers[0].Goal.Bytes = 30*mib+7, 30*mib+900
	brokers[1].Now.Bytes, brokers[1].Goal.Bytes = 30*mib+7, 10*mib+900

	var out strings.Builder
	printBrokers(&out, brokers, true)
	if !strings.Contains(out.String(), " 30 MiB\n") || !strings.HasSuffix(out.String(), " 30 MiB → 10 MiB\n") {
		t.Errorf("got %s", &out)
	}
}
