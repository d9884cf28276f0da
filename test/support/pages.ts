// The manual: the README and the pages under docs/.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { filesUnder } from '../../scripts/support/project.mjs'
import { root } from './varve.ts'

export interface Page {
  readonly path: string
  readonly text: string
}

const underDocs: readonly string[] = filesUnder('docs', (name: string) => name.endsWith('.md'))

const manual: readonly Page[] = ['README.md', ...underDocs].map((path) => ({
  path,
  text: readFileSync(join(root, path), 'utf8')
}))

/** The blocks of the tutorial depend on each other. test/system/tutorial.test.ts runs them in order. */
export const tutorialPath = 'docs/start/tutorial.md'

/** The pages whose examples each run alone. The blocks of the reference are signatures and parts of programs. */
export const pages: readonly Page[] = manual.filter(
  ({ path }) => path !== tutorialPath && !path.startsWith('docs/reference/')
)

export function pageAt(path: string): string {
  const page = manual.find((one) => one.path === path)
  if (page === undefined) throw new Error(`There is no page ${path}.`)
  return page.text
}

/** The text from a heading up to the next one. */
export function sectionOf(path: string, heading: string): Page {
  const text = pageAt(path)
    .split(/^#+ /m)
    .find((section) => section.startsWith(`${heading}\n`))
  if (text === undefined) throw new Error(`${path} has no section "${heading}".`)
  return { path, text }
}

/** The code blocks of a page in the given language. */
export const blocksOf = ({ text }: Page, language: string): readonly string[] =>
  [...text.matchAll(new RegExp(`^\`\`\`${language}\\n([\\s\\S]*?)^\`\`\``, 'gm'))].map(([, block]) => block ?? '')

/** Replaces the ports that the manual gives to servers, 9000 to 9002. */
export const withPorts = (text: string, ports: readonly number[]): string =>
  text.replace(/\b900([0-2])\b/g, (_, i) => String(ports[Number(i)]))
