// Keeps secrets out of messages that quote what a user has given. Errors end up in logs that others read.

const privateKey = /-----BEGIN .*?(-----END [A-Z ]+-----|$)/gs
const encryptionKey = /(?<![\w+/-])([\da-f]{64}|[\w+/-]{43}=)(?![\w+/-])/gi

/** The name of a setting whose value is secret, with the colon or equals sign after it. */
export const secretAssignment = /(?:password|token|(?:encryption|access)_?key(?:_?id)?)\s*[:=]/i
const assigned = new RegExp(`(${secretAssignment.source}).*`, 'is')

/** Hides the passwords of URLs and private keys in a whole message, which may also quote stored keys. */
export const withoutCredentials = (message: string): string =>
  message.replace(/(:\/\/[^\s/:@]*:)\S*@/g, '$1***@').replace(privateKey, '***')

/** Hides all that may be secret in one value that is invalid, or stands in the wrong place. */
export const withoutSecrets = (value: string): string =>
  value
    .replace(privateKey, '***')
    .replace(assigned, '$1***')
    .replace(/^(\w+:\/+)?.*@/s, '$1***@')
    .replace(/\?.+/s, '?***')
    .replace(encryptionKey, '***')
