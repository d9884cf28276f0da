// Removes keys and values from the texts of errors. The library names them in its messages as `util.inspect` shows them,
// and those messages also reach the log as plain texts, some from other members. So all literals are removed, except the
// names that are known to be no data.

const hidden = '<hidden>'

/** A literal that was cut off ends with its line. */
const quoted = (mark: string): string => String.raw`${mark}(?:[^${mark}\\\n]|\\.)*${mark}?`

const kept = [
  String.raw`\b(?:index|space|whose field|its field) ${quoted("'")}`,
  // The names of members, shards and others. Data, such as the member of a set, is in double quotes only if it has an apostrophe.
  String.raw`\b(?:[Mm]ember|[Nn]ode|section|shard|index|invalid field|is called|and not) "[^"'\n]*"`,
  String.raw`"[^"'\n]*" was removed from the cluster`,
  // The path in an error of the system.
  String.raw`\bE[A-Z]+: [a-z/ -]+, [a-z]+ ${quoted("'")}(?: -> ${quoted("'")})?`,
  // A command in a piece of advice.
  '`[^`\'"\\n]*`',
  String.raw`"(?:npx|varve|etcdctl|aws) [^"'\n]*"`
]

const scalar = String.raw`-?(?:\d[\w:.+-]*\w|\d|Infinity)|true|false`

const data = [
  // JSON.parse quotes its input without escapes.
  String.raw`(?:Unexpected token |(?<!\w)")[^]{0,80}?"(?:\.\.\.)?(?= is not valid JSON)`,
  ...["'", '"', '`'].map((mark) => String.raw`(?<!\w)${quoted(mark)}`),
  '<Buffer[^>]*>',
  // An index key, or a key whose bytes are those of the ordered encoding, may also be a number, a date or an array.
  String.raw`(?<=\b(?:the key|The key|the entry|The entry|[Tt]he entries|such as|cannot hold|asked for) |[>\]'] and |; )(?:${scalar}|\[ .*? \](?![,\]]| \]))(?: and (?:${scalar}))*`
]

const literals = new RegExp(`(${kept.join('|')})|${data.join('|')}`, 'g')

export const withoutData = (text: string): string => text.replace(literals, (_, name?: string) => name ?? hidden)

/** Other fields of an error may hold data, such as `actual` of a failed assertion. */
const errorFields = ['type', 'message', 'stack', 'code', 'file', 'offset', 'index', 'errno', 'syscall', 'path']

/** Takes an error that was serialized. */
export function errorWithoutData(error: unknown): unknown {
  if (typeof error !== 'object' || error === null) return error === undefined ? error : withoutData(String(error))
  const { aggregateErrors, ...fields } = error as { readonly aggregateErrors?: readonly unknown[] }
  const known = Object.entries(fields).filter(([name]) => errorFields.includes(name))
  return { ...fieldsWithoutData(Object.fromEntries(known)), aggregateErrors: aggregateErrors?.map(errorWithoutData) }
}

/** `msg` is written by the server, and `text` by a script that wants it logged. */
export const fieldsWithoutData = (fields: object): object =>
  Object.fromEntries(
    Object.entries(fields).map(([name, value]) => [
      name,
      typeof value === 'string' && name !== 'msg' && name !== 'text' ? withoutData(value) : value
    ])
  )
