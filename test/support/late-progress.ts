// Keeps the output of a command independent of the machine's speed.

/** Work on fewer than 100 entries shows its progress only after this time, so only on a busy machine. */
const quietMs = 1_000
const lateProgress = /^[\w ]+ {2}\d+ % {2}\d\d? entries {2}\d+\/s(?! {2}\d{3,} elements).*\n/gm

/** Runs a command. If it was slow, this removes the lines of progress that it would not have printed otherwise. */
export async function withoutLateProgress<Ended extends { stderr: string }>(
  command: () => Promise<Ended>
): Promise<Ended> {
  const startMs = performance.now()
  const ended = await command()
  return performance.now() - startMs < quietMs ? ended : { ...ended, stderr: ended.stderr.replace(lateProgress, '') }
}
