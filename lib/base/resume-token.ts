// A resume token is a position of a change feed as text: lineage · '-' · session · '-' · sequence. The first two parts
// are hexadecimal ids, which engine/tree/lineage.ts explains. Users treat the text as opaque.
//
//   5f0c9a17e2b4d680-9c1f2a77-1042

export interface ResumePoint {
  /** The id of the lineage. */
  readonly line: string
  readonly session: string
  readonly sequence: number
}

/** Stands for an id that is not known. A token of this lineage says no more than its sequence. */
export const unnamed = '0'

export const encodeToken = ({ line, session, sequence }: ResumePoint): string => `${line}-${session}-${sequence}`

export const barePoint = (sequence: number): ResumePoint => ({ line: unnamed, session: unnamed, sequence })

/** Accepts a token or a sequence. Returns undefined for anything else. */
export function resumePointOf(since: unknown): ResumePoint | undefined {
  if (typeof since === 'number') return Number.isSafeInteger(since) && since >= 0 ? barePoint(since) : undefined
  const parts = typeof since === 'string' ? /^([0-9a-f]{1,32})-([0-9a-f]{1,32})-(\d{1,16})$/.exec(since) : null
  if (parts === null || !Number.isSafeInteger(Number(parts[3]))) return undefined
  return { line: parts[1] as string, session: parts[2] as string, sequence: Number(parts[3]) }
}
