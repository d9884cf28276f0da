// Why bytes of the RDB format are refused.

export class RdbFault extends Error {
  /** After `unsupported`, `tooLarge` and the `unknownType` of a record, the bytes may be valid for Redis. */
  readonly kind: 'malformed' | 'truncated' | 'unsupported' | 'tooLarge' | 'unknownType'

  /** The message is a clause without a full stop. */
  constructor(kind: RdbFault['kind'], message: string) {
    super(message)
    this.kind = kind
  }
}

export function malformed(message: string): never {
  throw new RdbFault('malformed', message)
}

export function unsupported(message: string): never {
  throw new RdbFault('unsupported', message)
}
