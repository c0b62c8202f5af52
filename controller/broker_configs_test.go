package controller

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/configs"
	"yakt/controller/image"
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
