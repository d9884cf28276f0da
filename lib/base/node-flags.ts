/** The flags with which Node.js was started, as one text. Of two equal flags, the later one counts. */
export const nodeFlags = (): string => `${process.env['NODE_OPTIONS'] ?? ''} ${process.execArgv.join(' ')}`
