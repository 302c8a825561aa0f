/**
 * Replays a story file, and returns the text that the file should have.
 *
 * Empty lines separate the blocks. Each block has comments and steps, a divider, and the transcript of those
 * steps.
 */
const DIVIDER = '----'

/** `stepsOf` selects the steps from the lines before a block's divider, and `step` executes one. */
export function retell(
  text: string,
  stepsOf: (head: readonly string[]) => readonly string[],
  step: (line: string) => string,
): string {
  const blocks = text
    .trim()
    .split(/\n\n+/)
    .map((block) => {
      const lines = block.split('\n')
      const divider = lines.indexOf(DIVIDER)
      const head = divider < 0 ? lines : lines.slice(0, divider)
      const steps = stepsOf(head)
      if (steps.length === 0) return head.join('\n')
      return `${head.join('\n')}\n${DIVIDER}\n${steps.map(step).join('\n')}`
    })
  return `${blocks.join('\n\n')}\n`
}

export function withoutComments(head: readonly string[]): readonly string[] {
  return head.filter((line) => !line.startsWith('#'))
}
