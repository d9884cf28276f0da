export const noop = (): undefined => undefined
export const noBytes: Buffer = Buffer.alloc(0)
