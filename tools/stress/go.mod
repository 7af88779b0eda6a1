module sluice/tools/stress

go 1.26.0

toolchain go1.27.3

tool golang.org/x/tools/cmd/stress

require golang.org/x/tools v0.50.0 // indirect
