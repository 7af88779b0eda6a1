module sluice/tools/stress

go 1.27.0

toolchain go1.27.5

tool golang.org/x/tools/cmd/stress

require golang.org/x/tools v0.54.0 // indirect
