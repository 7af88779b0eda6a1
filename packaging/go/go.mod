module sluice/packaging/go

go 1.21
