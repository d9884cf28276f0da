// Finds the commands in a page of Markdown: in blocks of `sh`, behind `$ ` in blocks of `console`, and in inline code.
import type { Page } from '../../../support/pages.ts'

export interface Documented {
  readonly page: string
  /** The whole line, with its pipes. */
  readonly line: string
  /** One command of the line, without variables, quotes and redirections. */
  readonly words: readonly string[]
  /** Inline code may leave out arguments, and has placeholders. */
  readonly isInline: boolean
}

/** Stands for a placeholder such as `<dir>`. */
export const placeholder = '1'

const block = /^ *```(\w*)\n([\s\S]*?)^ *```/gm
const hereDocument = /<<-?'?(\w+)'?\n[\s\S]*?^\s*\1$/gm
const token = /#.*|\|\||&&|[|;&()]|\d?>>?&?\s*\S+|<\s*[^\s(]+|(?:\$\([^)]*\)|'[^']*'|"(?:\\.|[^"])*"|[^\s|;&()<>'"])+/g
const inlineStart = /^(\w+=\S+ )*(npm |npx |node |bash |varve |(\.\/)?scripts\/\S+\.sh)/

/** The shell scripts of a page. */
export const scriptsOf = ({ text }: Page): string[] =>
  [...text.matchAll(block)].flatMap(([, language, body = '']) => {
    if (language === 'sh' || language === 'bash') return [body]
    return language === 'console' ? (body.replace(/\\\n/g, ' ').match(/(?<=^ *\$ ).*/gm) ?? []) : []
  })

function commandsOf(line: string): string[][] {
  const commands: string[][] = [[]]
  for (const word of line.match(token) ?? []) {
    const words = commands.at(-1) as string[]
    if (/^[|;&()]/.test(word)) commands.push([])
    else if (!/^(#|\d?>|<)/.test(word) && (words.length > 0 || !/^(\w+=|(do|until)$)/.test(word)))
      words.push(word.replace(/'([^']*)'|"([^"]*)"/g, '$1$2'))
  }
  return commands.filter((words) => words.length > 0)
}

/** `varve config check\|print <file>` gives two lines, each with a placeholder. */
function variantsOf(code: string): string[] {
  const [choice] = /[\w-]+(\\?\|[\w-]+)+/.exec(code) ?? []
  if (choice !== undefined) return choice.split(/\\?\|/).flatMap((one) => variantsOf(code.replace(choice, one)))
  return [
    code
      .replace(/<[^>]+>/g, placeholder)
      .replace(/ (\[[^\]]+\]|…)/g, '')
      .replaceAll('\\|', '|')
  ]
}

export function documentedIn(page: Page): Documented[] {
  const lines = scriptsOf(page).flatMap((script) => script.replace(hereDocument, '').replace(/\\\n/g, ' ').split('\n'))
  const inline = [...page.text.replace(block, '').matchAll(/`([^`]+)`/g)]
    .map(([, code = '']) => code.replace(/\s+/g, ' '))
    .filter((code) => inlineStart.test(code))
    .flatMap(variantsOf)
  const of = (isInline: boolean) => (line: string) =>
    commandsOf(line).map((words) => ({ page: page.path, line, words, isInline }))
  return [...lines.flatMap(of(false)), ...inline.flatMap(of(true))]
}
