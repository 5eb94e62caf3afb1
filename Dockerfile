# The operator's image. go run ./hack/image builds the same image without Docker, and a test
# compares the two.
FROM --platform=$BUILDPLATFORM golang:1.26 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG TARGETOS
ARG TARGETARCH
RUN CGO_ENABLED=0 GOOS=$TARGETOS GOARCH=$TARGETARCH \
    go build -trimpath -ldflags "-s -w" -o /out/ ./cmd/director ./cmd/realserver ./cmd/manager

# The binaries are static and execute no other programs. The director embeds the public CA
# certificates.
FROM scratch
COPY --from=build /out/director /director
COPY --from=build /out/realserver /realserver
COPY --from=build /out/manager /manager
# Writing sysctls requires root. Each pod drops all capabilities that it does not need.
USER 0
ENTRYPOINT ["/director"]
