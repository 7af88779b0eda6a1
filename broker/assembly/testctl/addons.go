package testctl

// This file runs the add-ons' steps of the controls; see addon.Controls.

import (
	"context"
	"errors"

	"sluice/broker/addon"
	"sluice/broker/assembly"
)

func (c *Controls) resetAddons(ctx context.Context, own addon.Node) (err error) {
	for _, d := range c.options().Addons {
		if d.Controls.Reset != nil {
			err = errors.Join(err, d.Controls.Reset(ctx, own))
		}
	}
	return err
}

func (c *Controls) clearAddons(ctx context.Context, own addon.Node) (err error) {
	for _, d := range c.options().Addons {
		if d.Controls.Clear != nil {
			err = errors.Join(err, d.Controls.Clear(ctx, own))
		}
	}
	return err
}

func (c *Controls) settleAddons(ctx context.Context) (err error) {
	for _, d := range c.options().Addons {
		if d.Controls.Settle != nil {
			err = errors.Join(err, d.Controls.Settle(ctx, assembly.ForAddons(c.reachable())))
		}
	}
	return err
}

// rewindAddons needs all nodes stopped. Call its result once they run again.
func (c *Controls) rewindAddons() func(context.Context) error {
	var resumes []func(context.Context, []addon.Node) error
	for _, d := range c.options().Addons {
		if d.Controls.Rewind != nil {
			resumes = append(resumes, d.Controls.Rewind(assembly.ForAddons(c.host.Nodes())))
		}
	}
	return func(ctx context.Context) (err error) {
		for _, resume := range resumes {
			err = errors.Join(err, resume(ctx, assembly.ForAddons(c.reachable())))
		}
		return err
	}
}
