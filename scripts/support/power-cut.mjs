// Cuts the power of ext4 file systems, for tests. It needs Linux and root.
import { execFileSync } from 'node:child_process'

/** Node.js has no ioctl. This one is EXT4_IOC_SHUTDOWN with EXT4_GOING_FLAGS_NOLOGFLUSH, which writes nothing more. */
const shutDown = `import fcntl, os, struct, sys
for path in sys.argv[1:]: fcntl.ioctl(os.open(path, os.O_RDONLY), 0x8004587D, struct.pack('I', 2))`

/**
 * All data that was not synced is lost, and writes fail until the file system is mounted again.
 *
 * @param {readonly string[]} mountPoints
 */
export function cutPower(mountPoints) {
  execFileSync('python3', ['-c', shutDown, ...mountPoints], { stdio: 'pipe' })
}
