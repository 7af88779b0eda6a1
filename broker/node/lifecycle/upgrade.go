package lifecycle

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/broker/service"
	"sluice/replication/metadata"
)

// UpgradeRetry is the time between two attempts of a FeatureUpgrade.
const UpgradeRetry = 5 * time.Second

const (
	upgradeTimeout = 5 * time.Second // of one attempt
	upgradeOnly    = 1               // the UpdateFeatures type that never lowers a level
)

// FeatureUpgrade raises features of an existing cluster to the levels of a new one. The active
// controller refuses a level until every registered node supports it.
type FeatureUpgrade struct {
	Features   []metadata.Feature
	Image      func() *metadata.Image
	Controller Requester
	Log        *zap.Logger
}

// Try requests each missing level once and reports whether none is missing any more.
func (u *FeatureUpgrade) Try(ctx context.Context) (done bool) {
	done = true
	for _, f := range u.Features {
		if u.Image().FeatureLevel(f.Name) >= f.Bootstrap {
			continue
		}
		log := u.Log.With(zap.String("feature", f.Name), zap.Int16("feature_level", f.Bootstrap))
		if err := u.request(ctx, f); err != nil {
			log.Debug("feature upgrade deferred", zap.Error(err))
			done = false
		} else {
			log.Info("upgraded feature")
		}
	}
	return done
}

// Step repeats Try until the upgrade is done. A refusal is no failure: an old node may run for long.
func (u *FeatureUpgrade) Step(ctx context.Context) (service.Due, error) {
	if u.Try(ctx) {
		return service.Due{}, nil
	}
	return service.After(UpgradeRetry), nil
}

func (u *FeatureUpgrade) request(ctx context.Context, f metadata.Feature) error {
	ctx, cancel := context.WithTimeout(ctx, upgradeTimeout)
	defer cancel()
	req := kmsg.NewPtrUpdateFeaturesRequest()
	req.Version = 2
	req.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: f.Name, MaxVersionLevel: f.Bootstrap, UpgradeType: upgradeOnly}}
	resp, err := u.Controller.Request(ctx, req)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.(*kmsg.UpdateFeaturesResponse).ErrorCode)
}
