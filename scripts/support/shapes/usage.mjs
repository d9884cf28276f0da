// Reads the syntax of a command, such as `key [NX | XX] field value [field value ...]`, and writes requests of it.

/**
 * @typedef {{ word: string, isPlaceholder: boolean }} Word A word in upper case is a keyword.
 * @typedef {{ choices: Part[][], isOptional: boolean, repeats: boolean }} Group
 * @typedef {Word | Group} Part
 *
 * @typedef {object} Plan
 * @property {(part: Part) => boolean} wants Optional groups are written only for a part that is wanted.
 * @property {(group: Group) => number} timesOf How often a group that repeats is written.
 * @property {(word: Word, repetition: number) => string | Buffer} textOf
 */

/** @type {(usage: string) => Group} */
export const parseUsage = (usage) =>
  parseGroup((plain(usage).match(/\.\.\.|[[\]()|]|[^\s[\]()|]+/g) ?? []).values(), false)

/** Without angle brackets, the remark after a comma, and the brackets of `[...]`. */
const plain = (usage) => usage.replace(/[<>]|, .*/g, '').replace('[...]', '...')

/** @type {(tokens: Iterator<string>, isOptional: boolean) => Group} */
function parseGroup(tokens, isOptional) {
  const group = { choices: [[]], isOptional, repeats: false }
  for (let token = tokens.next().value; token !== undefined && !'])'.includes(token); token = tokens.next().value) {
    if (token === '...') group.repeats = true
    else if (token === '|') group.choices.push([])
    else if ('[('.includes(token)) group.choices.at(-1).push(parseGroup(tokens, token === '['))
    else group.choices.at(-1).push({ word: token, isPlaceholder: /[a-z]/.test(token) })
  }
  return group
}

/** @type {(part: Part) => Part[]} The part and all parts in it. */
export const partsOf = (part) => ('word' in part ? [part] : [part, ...part.choices.flat().flatMap(partsOf)])

/** @type {(part: Part) => part is Word} */
export const isPlaceholder = (part) => 'word' in part && part.isPlaceholder

/** @type {(group: Group, plan: Plan, words?: (string | Buffer)[], repetition?: number) => (string | Buffer)[]} */
export function wordsOf(group, plan, words = [], repetition = 0) {
  const isWanted = (part) => partsOf(part).some(plan.wants)
  if (group.isOptional && !isWanted(group)) return words
  const choice = group.choices.find((parts) => parts.some(isWanted)) ?? group.choices[0]
  for (let i = 1, times = group.repeats ? plan.timesOf(group) : 1; i <= times; i++) {
    const number = group.repeats ? i : repetition
    for (const part of choice) {
      if ('word' in part) words.push(part.isPlaceholder ? plan.textOf(part, number) : part.word)
      else wordsOf(part, plan, words, number)
    }
  }
  return words
}
