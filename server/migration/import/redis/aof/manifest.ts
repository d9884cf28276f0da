// The manifest of an `appendonlydir`, which names the files that Redis loads. Each line has pairs of words, quoted as
// in redis-cli. Later versions add pairs.
//
//   file appendonly.aof.2.base.rdb seq 2 type b     the base: at most one, loaded first
//   file appendonly.aof.1.incr.aof seq 1 type h     history: replaced by the base, and not loaded
//   file appendonly.aof.2.incr.aof seq 2 type i     incremental: loaded in the order of the lines
import { isUtf8 } from 'node:buffer'
import { splitWords } from '../../../../base/protocol/inline.ts'
import { printable } from '../../../../tooling/connection/range.ts'
import { badLine } from '../../../../tooling/terminal/exit.ts'

const form = 'a line of a manifest has the form: file <name> seq <number> type <b, h or i>'

/** Returns the names of the files in the order in which they are loaded. `file` is for messages. */
export function namesInManifest(bytes: Buffer, file: string): string[] {
  const lines = bytes.toString('latin1').split('\n')
  if (lines.at(-1) === '') lines.pop()
  let base: string | undefined
  let lastNumber = 0
  const increments: string[] = []
  for (const [index, line] of lines.entries()) {
    if (line.startsWith('#') || line.trim() === '') continue
    const refuse = (what: string): never => {
      throw badLine(file, index + 1, what)
    }
    const { name, number, type } = fieldsOf(Buffer.from(line, 'latin1')) ?? refuse(form)
    if (!isFileName(name)) refuse(`"${printable(name)}" is not the name of a file beside the manifest`)
    if (type === 'b') base = base === undefined ? name.toString() : refuse('this is a second base file')
    else if (type === 'i') {
      if (number <= lastNumber) refuse('the numbers of the incremental files have to rise')
      lastNumber = number
      increments.push(name.toString())
    } else if (type !== 'h') refuse(form)
  }
  const names = base === undefined ? increments : [base, ...increments]
  if (names.length === 0) throw badLine(file, Math.max(1, lines.length), 'the manifest names no file to load')
  return names
}

function fieldsOf(line: Buffer): { name: Buffer; number: number; type: string } | undefined {
  const words = splitWords(line)
  if (words === undefined || words.length % 2 === 1) return undefined
  const wordAfter = (key: string): Buffer | undefined =>
    words.findLast((_, at) => at % 2 === 1 && String(words[at - 1]).toLowerCase() === key)
  const name = wordAfter('file')
  const number = String(wordAfter('seq'))
  const type = wordAfter('type')
  if (name === undefined || type === undefined || !/^[1-9]\d*$/.test(number)) return undefined
  return { name, number: Number(number), type: type.toString('latin1', 0, 1) }
}

const isFileName = (name: Buffer): boolean => isUtf8(name) && !/^\.{0,2}$|[/\\\0]/.test(name.toString())
