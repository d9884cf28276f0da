// A parser for the usual JSON values of a database: small objects whose names repeat. With many short strings and
// numbers it takes half the time of JSON.parse, which looks each name and each short string up in V8's table of strings.
// This parser expects the name that followed the previous one last time, and only compares its bytes.
//
// It accepts compact ASCII, as JSON.stringify writes it, and gives up at anything else. JSON.parse then decides, so all
// errors come from there. It also counts where it is slower (long texts, many digits, names that do not repeat), and
// leaves such data to JSON.parse. No string of the result keeps the text alive.

const textBytesMax = 16 << 10
const depthMax = 32
const namesMax = 1024
const nameBytesMax = 64
/** V8 turns an object into a slow dictionary if more properties than this are assigned to it. */
const assignedMax = 16
/** V8 copies substrings up to this length. Longer ones refer to the whole text. */
const copiedMax = 12
/** Up to this many digits are an exact double, so their quotient with a power of ten is rounded correctly. */
const digitsMax = 15
const powersOfTen = Array.from({ length: digitsMax + 1 }, (_, exponent) => Number(`1e${exponent}`))

// Gains and costs against JSON.parse are multiples of what one member of an object saves.
const savedMax = 1024
const costs = { value: 1, unexpectedName: 1, wideMember: 3, slowToken: 3, newName: 16, givingUp: 2 } as const
/** This many bytes of the text cost 1. */
const bytesPerCost = 64
/** The number of values that JSON.parse gets after a loss, and at first: the parser is slow until it is compiled. */
const restValues = 4096
// Bun has another engine. Without a compiler (--jitless), V8 has no WebAssembly.
let resting = process.versions['bun'] === undefined && 'WebAssembly' in globalThis ? restValues : Infinity

const quote = 0x22
const comma = 0x2c
const minus = 0x2d
const point = 0x2e
const zero = 0x30
const colon = 0x3a
const openArray = 0x5b
const backslash = 0x5c
const closeArray = 0x5d
const letterE = 0x65
const openObject = 0x7b
const closeObject = 0x7d

interface Name {
  readonly text: string
  /** The length with quotes and colon, which is at least 4. */
  readonly length: number
  /** The first and the last four of these bytes, and the words of four bytes between them. Words may overlap. */
  readonly first: number
  readonly last: number
  readonly middle: readonly number[]
  /** The name that came after this one last time, in any object. */
  next: Name | undefined
}

const names = new Map<string, Name>()
/** Its `next` is the first name of a value. */
const beginning: Name = { text: '', length: 0, first: 0, last: 0, middle: [], next: undefined }

// No other code runs during a call, so all calls share this memory. A zero after the text ends every token.
const bytes = Buffer.allocUnsafeSlow(textBytesMax + 2 * nameBytesMax)
const words = new DataView(bytes.buffer)
// Fields of one object are faster than variables of the module.
const state = { text: '', at: 0, previous: beginning, saved: 0 }

/** Returns what JSON.parse returns, and throws what it throws. */
export function parseJson(json: string): unknown {
  if (resting > 0) resting--
  else if (json.length <= textBytesMax && json.charCodeAt(0) === openObject) {
    const before = state.saved
    const value = parseCompact(json)
    // After giving up, the work was in vain: what it would have saved counts as a cost.
    if (value === undefined) state.saved = Math.min(state.saved, 2 * before - state.saved) - costs.givingUp
    state.saved = Math.min(savedMax, state.saved - costs.value - Math.floor(json.length / bytesPerCost))
    if (state.saved < -savedMax / 4) {
      state.saved = 0
      resting = restValues
    }
    if (value !== undefined) return value
  }
  return JSON.parse(json)
}

/** Returns what JSON.parse returns, or undefined. REQUIRES: the text has at most 16 384 characters. */
export function parseCompact(json: string): unknown {
  if (bytes.utf8Write(json, 0) !== json.length) return undefined
  bytes[json.length] = 0
  state.text = json
  state.at = 0
  state.previous = beginning
  const value = readValue(0)
  return state.at === json.length ? value : undefined
}

function readValue(depth: number): unknown {
  const first = bytes[state.at] as number
  if (first === quote) return readString()
  if (first <= zero + 9) return readNumber()
  if (first === openObject) return depth < depthMax ? readObject(depth + 1) : undefined
  if (first === openArray) return depth < depthMax ? readArray(depth + 1) : undefined
  if (skip('true')) return true
  if (skip('false')) return false
  return skip('null') ? null : undefined
}

function skip(word: string): boolean {
  for (let i = 0; i < word.length; i++) if (bytes[state.at + i] !== word.charCodeAt(i)) return false
  state.at += word.length
  return true
}

function readObject(depth: number): object | undefined {
  const object: Record<string, unknown> = {}
  if (bytes[++state.at] === closeObject) {
    state.at++
    return object
  }
  for (let members = 1; ; members++) {
    let name = state.previous.next
    if (name === undefined || !isAt(name)) name = state.previous.next = findName()
    if (name === undefined) return undefined
    state.previous = name
    state.at += name.length
    const value = readValue(depth)
    if (value === undefined) return undefined
    if (members <= assignedMax) object[name.text] = value
    else {
      Object.defineProperty(object, name.text, { value, writable: true, enumerable: true, configurable: true })
      state.saved -= costs.wideMember
    }
    const next = bytes[state.at]
    if (next !== comma && next !== closeObject) return undefined
    state.at++
    if (next === comma) continue
    state.saved += members
    return object
  }
}

function readArray(depth: number): unknown[] | undefined {
  const array: unknown[] = []
  if (bytes[++state.at] === closeArray) {
    state.at++
    return array
  }
  for (;;) {
    const value = readValue(depth)
    if (value === undefined) return undefined
    array.push(value)
    const next = bytes[state.at]
    if (next !== comma && next !== closeArray) return undefined
    state.at++
    // The copy has no spare capacity.
    if (next === closeArray) return array.slice()
  }
}

function isAt(name: Name): boolean {
  const start = state.at
  if (wordAt(start) !== name.first || wordAt(start + name.length - 4) !== name.last) return false
  for (let i = 4; i < name.length - 4; i += 4) if (wordAt(start + i) !== name.middle[(i >> 2) - 1]) return false
  return true
}

const wordAt = (offset: number): number => words.getInt32(offset, true)

function findName(): Name | undefined {
  state.saved -= costs.unexpectedName
  if (bytes[state.at] !== quote) return undefined
  const end = plainEnd(state.at + 1)
  const length = end + 2 - state.at
  if (bytes[end] !== quote || bytes[end + 1] !== colon || length < 4 || length > nameBytesMax) return undefined
  return names.get(state.text.substring(state.at + 1, end)) ?? addName(length)
}

function addName(length: number): Name | undefined {
  state.saved -= costs.newName
  const found = bytes.latin1Slice(state.at + 1, state.at + length - 2)
  // An assignment to an inherited name may call a setter (__proto__) or fail. Indexes are slow to assign.
  if (found in Object.prototype || /^\d+$/.test(found)) return undefined
  if (names.size === namesMax) {
    for (const name of [beginning, ...names.values()]) name.next = undefined
    names.clear()
  }
  const middle: number[] = []
  for (let i = 4; i < length - 4; i += 4) middle.push(wordAt(state.at + i))
  // The key of an object is V8's own copy of the string, which needs no lookup when it is used.
  const [key] = Object.keys({ [found]: 0 }) as [string]
  const name = {
    text: key,
    length,
    first: wordAt(state.at),
    last: wordAt(state.at + length - 4),
    middle,
    next: undefined
  }
  names.set(key, name)
  return name
}

/** The offset of the first quote, backslash or control character. */
function plainEnd(start: number): number {
  for (let end = start; ; end++) {
    const byte = bytes[end] as number
    if (byte === quote || byte === backslash || byte < 0x20) return end
  }
}

function readString(): unknown {
  const start = state.at + 1
  let end = plainEnd(start)
  if (bytes[end] === quote) {
    state.at = end + 1
    return end - start <= copiedMax ? state.text.substring(start, end) : bytes.latin1Slice(start, end)
  }
  while (end < state.text.length && bytes[end] !== quote) end += bytes[end] === backslash ? 2 : 1
  return readSlowly(end + 1)
}

function readNumber(): unknown {
  const isNegative = bytes[state.at] === minus
  const start = isNegative ? state.at + 1 : state.at
  let end = start
  let pointAt = -1
  let digits = 0
  for (; ; end++) {
    const byte = bytes[end] as number
    if (byte >= zero && byte <= zero + 9) digits = digits * 10 + (byte - zero)
    else if (byte === point && pointAt < 0) pointAt = end
    else break
  }
  const whole = (pointAt < 0 ? end : pointAt) - start
  const decimals = pointAt < 0 ? 0 : end - pointAt - 1
  if (whole === 0 || (whole > 1 && bytes[start] === zero) || pointAt === end - 1) return undefined
  if (whole + decimals > digitsMax || bytes[end] === letterE) {
    while (end < state.text.length && bytes[end] !== comma && bytes[end] !== closeObject && bytes[end] !== closeArray)
      end++
    return readSlowly(end)
  }
  state.at = end
  const number = decimals === 0 ? digits : digits / (powersOfTen[decimals] as number)
  return isNegative ? -number : number
}

/** Reads a string with escapes, or a number with an exponent or many digits. */
function readSlowly(end: number): unknown {
  if (end > state.text.length) return undefined
  state.saved -= costs.slowToken
  const token = state.text.substring(state.at, end)
  state.at = end
  try {
    return JSON.parse(token)
  } catch {
    return undefined
  }
}
