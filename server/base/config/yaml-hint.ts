// Names the causes of YAML errors that are hard to see in an editor, and for which the parser only reports a symptom.

/** A clause to append to the error in this line, or an empty text. */
export function yamlHint(text: string, line: number): string {
  const around = text.split('\n').slice(Math.max(0, line - 2), line + 1)
  if (around.some((each) => each.includes('\u00a0'))) return '; a no-break space near it is not a space'
  if (around.some((each) => /^ *\t/.test(each))) return '; indent with spaces, not with tabs'
  return around.some((each) => each.startsWith('```')) ? '; remove the code fences (```)' : ''
}
