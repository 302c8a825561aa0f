/** Parses one step of a story into its verb, positional words and `name=value` parts. */
export class StepWords {
  readonly verb: string
  readonly words: readonly string[]
  readonly #parts: ReadonlyMap<string, string>

  constructor(line: string) {
    const [verb = '', ...rest] = line.trim().split(/\s+/)
    this.verb = verb
    this.words = rest.filter((word) => !word.includes('='))
    this.#parts = new Map(
      rest
        .filter((word) => word.includes('='))
        .map((word): [string, string] => {
          const split = word.indexOf('=')
          return [word.slice(0, split), word.slice(split + 1)]
        }),
    )
  }

  /** Returns the value of `name=`, or undefined if the step has none. */
  part(name: string): string | undefined {
    return this.#parts.get(name)
  }
}
