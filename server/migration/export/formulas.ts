// Keeps the cells of an exported CSV file from being computed by a spreadsheet. Such a cell gets an apostrophe before it,
// and a further column says which cells of the row have got one:
//
//   key,value,apostropheAdded
//   a,'=1+2,value               the stored value is =1+2
//   b,'=1+2,                    the stored value is '=1+2
//
// A column, unlike a comment or a way of quoting, is still there after a spreadsheet has sorted and saved the file. An
// import changes no apostrophe of a file without it.

export const markColumn = 'apostropheAdded'

/** The content of the column: each mark with the columns that it stands for. */
export const marks: ReadonlyMap<string, readonly string[]> = new Map([
  ['', []],
  ['key', ['key']],
  ['value', ['value']],
  ['both', ['key', 'value']]
])

export const markOf = (isKey: boolean, isValue: boolean): string =>
  isKey && isValue ? 'both' : isKey ? 'key' : isValue ? 'value' : ''

/** Spreadsheets may skip white space and control characters, and East Asian ones take the full-width signs too. */
const formulaStart = /^(?:[\t\r\n]|[\s\p{Cc}]*[=+\-@＝＋－＠])/u
const number = /^ *[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)? *$/i

export const isFormula = (text: string): boolean => formulaStart.test(text) && !number.test(text)

export const protect = (text: string): string => `'${text}`

/** A marked cell may have been edited, or a spreadsheet may have dropped its apostrophe. It then stays as it is. */
export const unprotect = (cell: string): string =>
  cell.startsWith("'") && isFormula(cell.slice(1)) ? cell.slice(1) : cell
