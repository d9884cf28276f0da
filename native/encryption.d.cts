// The functions of encryption at rest (core/encryption/). Each key has 32 bytes.

import './index.cjs'

declare module './index.cjs' {
  type OpenFile = PositionFile

  /**
   * Wraps `fs`, which the caller may release afterwards. Until `setFileKey`, opening a file that is not plain fails with
   * ENCRYPTION_KEY. Reads, writes and copies see plain bytes, but the stored bytes of segments. It holds no directory.
   */
  function encryptedFileSystem(fs: FileSystem): FileSystem
  /** Applies to the files that are opened afterwards. `keyLine`, with its newline, begins each new manifest. */
  function setFileKey(fs: FileSystem, key: Uint8Array, keyLine: Uint8Array): void
  /** The stored size of an encrypted table. */
  function pagedBytes(plainBytes: number): number

  /** Encrypts `plain`, and authenticates it together with `associated`. The result is 32 bytes longer. */
  function seal(key: Uint8Array, associated: Uint8Array, plain: Uint8Array): Buffer
  /** undefined if the bytes are not authentic. */
  function unseal(key: Uint8Array, associated: Uint8Array, sealed: Uint8Array): Buffer | undefined
  /** `seal` on lane `read`. The last argument is used until the job ends. */
  function sealJob(executor: Executor, key: Uint8Array, associated: Uint8Array, plain: Uint8Array): Job<Buffer>
  /** `unseal` on lane `read`. The last argument is used until the job ends. */
  function unsealJob(
    executor: Executor,
    key: Uint8Array,
    associated: Uint8Array,
    sealed: Uint8Array
  ): Job<Buffer | undefined>
  /** Whether the cipher uses the processor's AES instructions. */
  function isCipherAccelerated(): boolean
  /** For tests. From the first call on, the process records the key and nonce of each sealing. Returns the counts so far. */
  function auditNonces(): { readonly sealed: number; readonly repeated: number }

  /** This and the next three block. `creates`: a new file for reading and writing; otherwise an existing one for reading. */
  function openFileNow(fs: FileSystem, path: string, creates: boolean): OpenFile
  function fileSizeNow(file: OpenFile): number
  /** Returns the number of bytes, which is less than the target's length only at the end of the file. */
  function readAtNow(file: OpenFile, offset: number, target: Uint8Array): number
  /** `offset` is at most the size of the file. */
  function writeAtNow(file: OpenFile, offset: number, bytes: Uint8Array): void
}
