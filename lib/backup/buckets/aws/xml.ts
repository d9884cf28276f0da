// Reads the XML of S3 and STS, in which no element contains another one of its own name.

const entities: Readonly<Record<string, string>> = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" }

/** The patterns of opening tags, by their names. A listing would otherwise compile thousands. */
const openings = new Map<string, RegExp>()

/** The raw contents of all complete elements of this name. */
export function elementsOf(xml: string, name: string): string[] {
  const opening = openings.get(name) ?? new RegExp(`<${name}(\\s[^<>]*)?(?<!/)>`, 'g')
  openings.set(name, opening)
  opening.lastIndex = 0
  const contents: string[] = []
  while (opening.test(xml)) {
    const end = xml.indexOf(`</${name}>`, opening.lastIndex)
    if (end < 0) break
    contents.push(xml.slice(opening.lastIndex, end))
    opening.lastIndex = end
  }
  return contents
}

/** The text of the first element of this name. */
export function fieldOf(xml: string, name: string): string | undefined {
  const text = elementsOf(xml, name)[0]
  if (text?.includes('&') !== true) return text
  return text.replace(/&(?:(amp|lt|gt|quot|apos)|#(\d+|x[\da-fA-F]+));/g, (all, named, number) => {
    const code = Number(`0${number}`)
    return entities[named] ?? (code <= 0x10ffff ? String.fromCodePoint(code) : all)
  })
}

export const escapeXml = (text: string): string => text.replaceAll('&', '&amp;').replaceAll('<', '&lt;')

/** The status, code and message of an error reply. A server may repeat `secrets` in it, so they are removed. */
export function describeError(status: number, xml: string, secrets: readonly (string | undefined)[]): string {
  let text = [fieldOf(xml, 'Code'), fieldOf(xml, 'Message')].filter(Boolean).join(': ')
  for (const secret of secrets) {
    if (secret) text = text.replaceAll(secret, '***').replaceAll(encodeURIComponent(secret), '***')
  }
  return `${status} ${text.slice(0, 500).replace(/[\s\p{Cc}]+/gu, ' ')}`.replace(/[. ]+$/, '')
}
