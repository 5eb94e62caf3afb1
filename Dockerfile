# The operator's image. go run ./hack/image builds the same image without Docker, and a test
# compares the two.
FROM --platform=$BUILDPLATFORM golang:1.27 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG TARGETOS
ARG TARGETARCH
RUN CGO_ENABLED=0 GOOS=$TARGETOS GOARCH=$TARGETARCH \
    go build -trimpath -ldflags "-s -w" -o /out/ ./cmd/lvs-operator
RUN for name in director manager realserver; do ln -s lvs-operator /out/$name; done
RUN cp LICENSE THIRD_PARTY_NOTICES /out/

# The program is static and executes no other programs. It embeds the public CA certificates.
FROM scratch
# COPY follows a link that it is given by name, but keeps the links inside a directory.
COPY --from=build /out/ /
# Writing sysctls requires root. Each pod drops all capabilities that it does not need.
USER 0
ENTRYPOINT ["/director"]
