# hack/release sets the variables. Paths are relative to the repository's root.
name: lvs-realserver
version: ${VERSION}
arch: ${ARCH}
section: net
maintainer: The lvs-operator authors
license: Apache-2.0
description: |-
  real server for IPVS direct routing
  Adds virtual IP addresses to the loopback interface and suppresses ARP for them.
contents:
- {src: "${PROGRAM}", expand: true, dst: /usr/bin/realserver, file_info: {mode: 0755}}
- {src: hack/release/packaging/realserver.service, dst: /usr/lib/systemd/system/realserver.service, file_info: {mode: 0644}}
- {src: hack/release/packaging/realserver.env, dst: /etc/default/realserver, type: config|noreplace, file_info: {mode: 0644}}
- {src: LICENSE, dst: /usr/share/doc/lvs-realserver/copyright, file_info: {mode: 0644}}
- {src: THIRD_PARTY_NOTICES, dst: /usr/share/doc/lvs-realserver/THIRD_PARTY_NOTICES, file_info: {mode: 0644}}
scripts:
  postinstall: hack/release/packaging/postinstall.sh
  preremove: hack/release/packaging/preremove.sh
rpm:
  # The default is the name of the machine.
  buildhost: localhost
