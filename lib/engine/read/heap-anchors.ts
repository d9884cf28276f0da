// Keeps the system's allocator from shrinking its heap between two minor garbage collections.
//
// Such a collection frees about 32 MiB of values at once. If nothing else is at the end of the heap, glibc returns that
// memory to the system, and the next values get it back page by page. These page faults take up to a third of a read of
// 16 KB. So a few of the latest buffers, the anchors, outlive the collection. They are spread evenly, and one is near the
// end of the memory in use. A major collection drops them once the reads have ended.

const spacingBytes = 2 << 20
const anchorsMax = 16

let anchors: WeakRef<Uint8Array[]> | undefined
let next = 0
let bytesToNext = spacingBytes

/** Is told of each buffer that a read has allocated. REQUIRES: it is not longer than `ownBytesMax`. */
export function noteAllocated(buffer: Uint8Array): void {
  bytesToNext -= buffer.length
  if (bytesToNext <= 0) addAnchor(buffer)
}

function addAnchor(buffer: Uint8Array): void {
  let held = anchors?.deref()
  if (held === undefined) {
    held = []
    anchors = new WeakRef(held)
    next = 0
  }
  held[next] = buffer
  next = (next + 1) % anchorsMax
  bytesToNext = spacingBytes
}
