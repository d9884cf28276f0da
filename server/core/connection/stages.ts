// The stages of a connection's life. A connection only moves to a later stage.

export const stages = {
  open: 0,
  /**
   * No more input is expected: the client ended its side, or the server stops. The connection ends when all input is
   * answered.
   */
  draining: 1,
  /** This member lost the leadership. The connection ends within this turn of the event loop, answered or not. */
  leaving: 2,
  /** A command asked for the end. No further request runs, and the connection ends when the replies are written. */
  closing: 3,
  /** The last reply is written. Further input is dropped, and the client has `lingerMs` to close its side. */
  ended: 4
} as const

export type Stage = (typeof stages)[keyof typeof stages]
