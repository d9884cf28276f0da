// ManifestTail: reads a manifest to which another process appends. It decodes only the lines that are new since the last
// call, because the manifest of a writer that has run for long has many.

import { timers } from '../../base/timers.ts'
import { readableEdits, readManifest } from './manifest.ts'
import { applyEdit, emptyVersion, type Version } from './version.ts'

const newline = 10
const linesPerTurn = 64

export class ManifestTail {
  /** The lines that `#version` results from. */
  #decoded: Buffer = Buffer.alloc(0)
  #version = emptyVersion

  /** REQUIRES: calls do not overlap. */
  async read(path: string, bytes: Buffer): Promise<Version> {
    for (let steps = this.steps(path, bytes), step = steps.next(); ; step = steps.next()) {
      if (step.done === true) return step.value
      await new Promise<void>((resolve) => timers.nextTurn(resolve))
    }
  }

  /** `read` that yields where the event loop should continue. */
  *steps(path: string, bytes: Buffer): Generator<void, Version> {
    let [at, version] = [this.#decoded.length, this.#version]
    if (at === 0 || !this.#decoded.equals(bytes.subarray(0, at))) {
      at = bytes.indexOf(newline) + 1 || bytes.length
      version = readManifest(path, bytes.subarray(0, at)).version
    }
    for (let end = bytes.indexOf(newline, at), lines = 1; end >= 0; end = bytes.indexOf(newline, at), lines++) {
      const [edit] = readableEdits(bytes.subarray(at, end))
      // readManifest tells a torn last line from damage.
      if (edit === undefined) return readManifest(path, bytes).version
      version = applyEdit(version, edit)
      at = end + 1
      if (lines % linesPerTurn === 0) yield
    }
    this.#decoded = bytes.subarray(0, at)
    this.#version = version
    return version
  }
}
