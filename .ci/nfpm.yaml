name: coffer
arch: ${ARCH}
platform: linux
version: ${VERSION}
section: net
priority: optional
maintainer: Coffer <root@localhost>
description: |
  A node of a Coffer cluster.
  Lends across native chains with no wrapped asset, no bridge and no single key.
homepage: https://github.com/coffer-network/coffer
license: Apache-2.0
depends: [systemd]
suggests: [coffer-testnet]
contents:
  - src: ${TMP_RELEASE}/coffer
    dst: /usr/bin/coffer
    expand: true
    file_info: {mode: 0755}
  - src: ${TMP_SERVICE}
    dst: /usr/lib/systemd/system/coffer.service
    expand: true
    file_info: {mode: 0644}
  - src: cmd/coffer/operator/coffer.sysusers
    dst: /usr/lib/sysusers.d/coffer.conf
    file_info: {mode: 0644}
  - src: cmd/coffer/operator/alerts.yml
    dst: /usr/share/doc/coffer/alerts.yml
    file_info: {mode: 0644}
  - src: cmd/coffer/operator/alertmanager.yml
    dst: /usr/share/doc/coffer/alertmanager.yml
    file_info: {mode: 0644}
  - src: ${TMP_RELEASE}/completions/coffer.bash
    dst: /usr/share/bash-completion/completions/coffer
    expand: true
    file_info: {mode: 0644}
  - src: ${TMP_RELEASE}/completions/coffer.zsh
    dst: /usr/share/zsh/vendor-completions/_coffer
    expand: true
    file_info: {mode: 0644}
  - src: ${TMP_RELEASE}/completions/coffer.fish
    dst: /usr/share/fish/vendor_completions.d/coffer.fish
    expand: true
    file_info: {mode: 0644}
  - src: ${TMP_RELEASE}/LICENSE
    dst: /usr/share/doc/coffer/LICENSE
    expand: true
    file_info: {mode: 0644}
  - src: ${TMP_RELEASE}/THIRD-PARTY-LICENSES
    dst: /usr/share/doc/coffer/THIRD-PARTY-LICENSES
    expand: true
    file_info: {mode: 0644}
  - src: ${TMP_RELEASE}/SECURITY.md
    dst: /usr/share/doc/coffer/SECURITY.md
    expand: true
    file_info: {mode: 0644}
  - src: ${TMP_RELEASE}/operator
    dst: /usr/share/doc/coffer/operator
    expand: true
    type: tree
  - src: ${TMP_RELEASE}/docs
    dst: /usr/share/doc/coffer/docs
    expand: true
    type: tree
