#!/bin/bash
# Runs a node's user data in a machine of the drill, as cloud-init does when an instance boots for the first time.
set -euo pipefail
ln -s /drill-out/first-boot.log /var/log/cloud-init-output.log
exec >/drill-out/first-boot.log 2>&1
trap 'echo "exit code $?"' EXIT
name=$(</drill-out/name)
printf '#!/bin/sh\nSTATE=/drill-account exec /drill/aws "$@"\n' >/usr/bin/aws
chmod 0755 /usr/bin/aws
read -r volume device <"/drill/volume-$name"
mkdir -p /dev/disk/by-id
ln -s "$device" "/dev/disk/by-id/nvme-Amazon_Elastic_Block_Store_${volume//-/}"
mkdir -p /etc/systemd/system/varve.service.d
printf '[Service]\nReadWritePaths=/drill-account\nEnvironment=AWS_EC2_METADATA_DISABLED=true\n' >/etc/systemd/system/varve.service.d/drill.conf
# A later machine image may have a further account, so that varve gets another user id than its files have.
[[ -z $(blkid --probe --output value --match-tag TYPE "$device") ]] || useradd --system --no-create-home agent
/drill/runtime/bin/node /drill/metadata.mjs &
VARVE_METADATA_URL=http://127.0.0.1:1338 bash "/drill/user-data-$name"
