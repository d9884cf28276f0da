// Undecoded: the elements that a call has taken and cannot decode. They are gone from their collection, or pending in
// their group, so the error of the call has to deliver them, together with the others.
import { messageOf, VarveError } from '../../base/errors.ts'
import { explained } from '../../bytes/explained.ts'

/** @internal */
export class Undecoded {
  readonly elements: unknown[] = []
  #firstError: unknown

  /** `element` has its own copy of the bytes. */
  add(element: unknown, error: unknown): void {
    if (this.elements.push(element) === 1) this.#firstError = error
  }

  /** The first error, with the properties `decoded` and `undecoded`. `advice` says where the elements are. */
  errorWith(decoded: unknown[], advice: string): Error {
    const cause = this.#firstError
    // A codec may throw anything, also the same object for two calls.
    const isOwn = cause instanceof Error && Object.isExtensible(cause) && !('undecoded' in cause && cause.undecoded)
    const error = isOwn ? cause : new VarveError('VARVE_ENCODING_MISMATCH', messageOf(cause), { cause })
    const counts = `See error.undecoded (${this.elements.length}, as bytes) and error.decoded (${decoded.length}).`
    return Object.assign(explained(error, `${advice} ${counts}`), { decoded, undecoded: this.elements })
  }
}
