// The constants of client sessions that the server and varve/client share. docs/server/client-sessions.md has the
// protocol.

/** The number of a write is less than this far above the lowest one whose reply the client lacks. @internal */
export const sessionWindow = 1_024
