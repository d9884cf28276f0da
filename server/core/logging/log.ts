// The server's log on stderr: JSON lines, or readable text on a terminal. It contains events of the server, never keys,
// values or passwords. So the text of an error goes into a field, from which redaction.ts removes them, not into the message.
import { write, writeSync } from 'node:fs'
import type { Writable } from 'node:stream'
import serializers from 'pino-std-serializers'
import { configure } from 'safe-stable-stringify'
import type { LogLevel } from '../../base/config/config.ts'
import { withControlsEscaped } from '../../base/protocol/printable.ts'
import { errorWithoutData, fieldsWithoutData } from './redaction.ts'

type Write = (message: string) => void
type WriteFields = (fields: object, message: string) => void

/** One method for each level. The fields appear between time and message; an error is passed as the field `err`. */
export type Log = Readonly<Record<LogLevel, Write & WriteFields>>

export interface LogOptions {
  readonly level: LogLevel
  readonly format: 'auto' | 'json' | 'text'
}

/** Receives single lines, each with its line feed. */
export interface LineStream {
  write(line: string): unknown
}

export interface OpenLog {
  readonly log: Log
  /** Writes all buffered lines before it returns. */
  flush(): void
  setLevel(level: LogLevel): void
}

export function openLog({ level, format }: LogOptions): OpenLog {
  const isText = format === 'text' || (format === 'auto' && process.stderr.isTTY)
  const buffered = isText ? undefined : new DescriptorStream(stderrNumber)
  const stream = buffered ?? textStream(process.stderr)
  const log = logTo(level, stream)
  return { log, flush: () => buffered?.flush(), setLevel: (next) => void Object.assign(log, logTo(next, stream)) }
}

/**
 * The limit for lines that a slow reader has not taken yet. Further lines are dropped, so that the log never blocks the
 * server.
 */
const bufferedLengthMax = 2 ** 20
const retryMs = 100
const stderrNumber = 2

/**
 * Writes lines asynchronously, because `process.stderr` blocks on a pipe. It stops when the reader has closed the pipe.
 */
class DescriptorStream implements LineStream {
  readonly #descriptor: number
  #buffered = ''
  #isWriting = false
  #isBroken = false

  constructor(descriptor: number) {
    this.#descriptor = descriptor
  }

  write(line: string): void {
    if (this.#isBroken || this.#buffered.length + line.length > bufferedLengthMax) return
    this.#buffered += line
    if (!this.#isWriting) this.#send(this.#take())
  }

  /** Writes the buffered lines synchronously, as far as the reader accepts them. */
  flush(): void {
    try {
      for (let bytes = this.#take(); bytes.length > 0 && !this.#isBroken;) {
        bytes = bytes.subarray(writeSync(this.#descriptor, bytes))
      }
    } catch {
      this.#isBroken = true
    }
  }

  #take(): Buffer {
    const bytes = Buffer.from(this.#buffered)
    this.#buffered = ''
    return bytes
  }

  #send(bytes: Buffer): void {
    this.#isWriting = bytes.length > 0 && !this.#isBroken
    if (!this.#isWriting) return
    write(this.#descriptor, bytes, (error, written) => {
      if (error?.code === 'EAGAIN') {
        setTimeout(() => this.#send(bytes), retryMs)
        return
      }
      this.#isBroken = error !== null
      this.#send(written < bytes.length ? bytes.subarray(written) : this.#take())
    })
  }
}

const levels: readonly LogLevel[] = ['debug', 'info', 'warn', 'error']
// Limits depth and breadth, so that a large object cannot make a line of megabytes.
const toJson = configure({ deterministic: false, circularValue: '[Circular]', maximumDepth: 5, maximumBreadth: 100 })

export function logTo(levelMin: LogLevel, stream: LineStream): Log {
  const writerOf = (level: LogLevel) => {
    if (levels.indexOf(level) < levels.indexOf(levelMin)) return () => {}
    return (first: { readonly err?: unknown } | string, message?: string) => {
      const { err, ...fields } = typeof first === 'string' ? { err: undefined, msg: first } : { ...first, msg: message }
      const error = errorWithoutData(err instanceof Error ? serializers.err(err) : err)
      stream.write(`${toJson({ level, time: new Date().toISOString(), err: error, ...fieldsWithoutData(fields) })}\n`)
    }
  }
  return { debug: writerOf('debug'), info: writerOf('info'), warn: writerOf('warn'), error: writerOf('error') }
}

/** Converts JSON lines to text such as `2026-01-31T12:00:00.000Z info listening port=9000`. */
export function textStream(stream: Pick<Writable, 'write'>): LineStream {
  return { write: (line) => void stream.write(`${textLine(line)}\n`) }
}

/** A log that passes each line as text to the method of a logger for its level. The logger adds time and level. */
export function logToLogger(levelMin: LogLevel, logger: Partial<Record<LogLevel, Write>> | undefined): Log {
  if (logger === undefined) return { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} }
  const write = (line: string): void => {
    const { level, time: _, ...fields } = JSON.parse(line) as { readonly level: LogLevel; readonly time: string }
    try {
      logger[level]?.(`varve: ${messageWithFields(fields)}`)
    } catch {
      // Most lines come from timers and sockets, where an exception would end the process.
    }
  }
  return logTo(levelMin, { write })
}

function textLine(line: string): string {
  const { level, time, ...fields } = JSON.parse(line) as Readonly<Record<string, unknown>>
  return `${time} ${level} ${messageWithFields(fields)}`
}

function messageWithFields({ msg, err, ...others }: Readonly<Record<string, unknown>>): string {
  const rest = Object.entries(others).map(([name, value]) => `${name}=${JSON.stringify(value)}`)
  const text = [msg, ...rest].join(' ')
  const stack = typeof err === 'object' && err !== null && 'stack' in err ? `\n${err.stack}` : ''
  return withControlsEscaped(text + stack)
}
