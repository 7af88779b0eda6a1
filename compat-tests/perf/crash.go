package main

import (
	"context"
	"errors"
	"os"
	"time"
)

// runCrash compares a broker's first start with its start after a kill with many written partitions.
func runCrash(ctx context.Context, args []string) error {
	var c common
	fs := newFlags("crash", &c)
	partitions := fs.Int("partitions", 10_000, "partitions, each with one record")
	logFile := fs.String("log", os.DevNull, "file for the broker's output")
	if err := fs.Parse(args); err != nil {
		return err
	}
	if fs.NArg() == 0 {
		return errors.New("give the broker's command after the flags")
	}
	// run starts the broker, writes to that many new partitions and kills it.
	run := func(partitions int) (usable time.Duration, err error) {
		srv, err := startServer(*logFile, fs.Args())
		if err != nil {
			return 0, err
		}
		_, usable, err = srv.waitUsable(ctx, &c, 5*time.Minute)
		if err == nil {
			_, err = writePartitions(ctx, &c, partitions)
		}
		err = errors.Join(err, srv.cmd.Process.Kill())
		<-srv.exited
		return usable, err
	}
	empty, err := run(*partitions)
	if err != nil {
		return err
	}
	recovered, err := run(0)
	if err != nil {
		return err
	}
	res := newResult("crash", &c, map[string]any{"partitions": *partitions})
	res.lower("empty_start", empty.Seconds(), "s")
	res.lower("start_after_kill", recovered.Seconds(), "s")
	res.lower("start_growth", recovered.Seconds()/empty.Seconds(), "times")
	return res.emit(c.json)
}
