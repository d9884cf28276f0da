// Checks for decoded data whose shape is not known yet, such as the JSON of a message or a stored record.

export type Fields = Readonly<Record<string, unknown>>

export const isObject = (value: unknown): value is Fields => typeof value === 'object' && value !== null

/** Returns no fields for a value that is not an object, so the result can always be destructured. */
export const fieldsOf = (value: unknown): Fields => (isObject(value) ? value : {})

/** Whether the value is a safe integer from 0 on. */
export const isCount = (value: unknown): value is number => Number.isSafeInteger(value) && (value as number) >= 0
