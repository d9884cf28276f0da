// The functions through which threads share a database. core/port.h describes them.

import './index.cjs'

declare module './index.cjs' {
  /** Shares the engine, or attaches it to a shared one. undefined: no engine is shared under the name. */
  function openPort(engine: Engine, name: string, isOwner: boolean, onMessage: () => void): Port | undefined
  /** While on, the thread does not end. Off at first. */
  function refPort(port: Port, on: boolean): void
  function postMessage(port: Port, to: number, text: string, bytes: Uint8Array): void
  function takeMessages(port: Port): { from: number; text: string; bytes: Buffer }[]
  function catchUp(port: Port): number
  function pinLatest(port: Port, timeMs: number): { sequence: number; timeMs: number }
  function pin(port: Port, sequence: number, timeMs: number): void
  function unpin(port: Port, sequence: number, timeMs: number): void
  function sharedPins(port: Port, expiredMs: number): { sequence: number; timeMs: number }[]
}
