package controller

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/internal/rules/minisr"
)

func TestActiveControllerFindsABrokerWithALowerMinISR(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startWithOrders(t, func(cfg *Config) {
			cfg.Clock = time.Now
			cfg.Settings.SessionTimeout = time.Hour
			brokersOf(cfg).Configs = func(context.Context, *image.Broker, []string) ([]kmsg.DescribeConfigsResponseResourceConfig, error) {
				return []kmsg.DescribeConfigsResponseResourceConfig{{Name: configs.MinISR, Value: new("1")}}, nil
			}
		})
		handle[*kmsg.IncrementalAlterConfigsResponse](t, c, &kmsg.IncrementalAlterConfigsRequest{
			Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeBroker,
				Configs:      []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: configs.MinISR, Value: new("2")}},
			}},
		})

		time.Sleep(30 * time.Second) // in virtual time
		if got := c.BrokerMinISRs()[101]; !got.TooLow || got.Applied != 1 || got.Stored != 2 {
			t.Errorf("want 1 instead of 2, got %+v", got)
		}
	})
}

func TestPlansKnowTheMinISRInABrokersFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startWithOrders(t, func(cfg *Config) {
			cfg.Clock = time.Now
			cfg.Settings.SessionTimeout = time.Hour
			brokersOf(cfg).Configs = func(context.Context, *image.Broker, []string) ([]kmsg.DescribeConfigsResponseResourceConfig, error) {
				inFile := kmsg.DescribeConfigsResponseResourceConfig{Name: configs.MinISR, Value: new("2")}
				inFile.Source = kmsg.ConfigSourceStaticBrokerConfig
				return []kmsg.DescribeConfigsResponseResourceConfig{inFile}, nil
			}
		})

		time.Sleep(30 * time.Second) // in virtual time
		view := c.viewOfBrokers(c.Image(), time.Now())
		if known, unknown := view.StaticMinISR(101), view.StaticMinISR(999); known != 2 || unknown != 0 {
			t.Errorf("got %d for a broker, and %d for an unregistered one; want 2 and 0", known, unknown)
		}
	})
}

func TestAutomaticMinISRFollowsTheBrokersFileBothWays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var source atomic.Int32
		source.Store(int32(kmsg.ConfigSourceStaticBrokerConfig))
		c := startWithOrders(t, func(cfg *Config) {
			cfg.Clock = time.Now
			cfg.Settings.SessionTimeout = time.Hour
			cfg.Settings.MinISRUnset = true
			brokersOf(cfg).Configs = func(context.Context, *image.Broker, []string) ([]kmsg.DescribeConfigsResponseResourceConfig, error) {
				entry := kmsg.DescribeConfigsResponseResourceConfig{Name: configs.MinISR, Value: new("2")}
				entry.ConfigSynonyms = []kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{
					{Name: configs.MinISR, Value: new("1"), Source: kmsg.ConfigSource(source.Load())},
				}
				return []kmsg.DescribeConfigsResponseResourceConfig{entry}, nil
			}
		})

		time.Sleep(30 * time.Second) // in virtual time
		if got := minisr.Automatic(c.Image()); got != 1 {
			t.Errorf("with 1 in the file, the automatic value is %d", got)
		}

		source.Store(int32(kmsg.ConfigSourceDefaultConfig))
		time.Sleep(2 * time.Minute)
		if got := minisr.Automatic(c.Image()); got != 2 {
			t.Errorf("with only Kafka's default of 1, the automatic value is %d, want 2", got)
		}
	})
}
