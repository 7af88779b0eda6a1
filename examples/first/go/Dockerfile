FROM docker.io/library/golang:1.27 AS build
WORKDIR /src
COPY . .
RUN CGO_ENABLED=0 go build -trimpath -o /orders .

FROM scratch
COPY --from=build /orders /orders
ENTRYPOINT ["/orders"]
