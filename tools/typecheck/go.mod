module sluice/tools/typecheck

go 1.26.0

toolchain go1.27.3
