/** Follows the sections of a manual's pages in a shell, as a reader would. It needs no test runner. */
import assert from 'node:assert/strict'
import { type Outcome, tryExecute } from '../support/processes.ts'

/** `…` in the documented output stands for any text. */
export function outputPattern(documented: string): RegExp {
  const parts = documented
    .trim()
    .split('…')
    .map((part) => part.replace(/[$()*+.?[\\\]^{|}]/g, '\\$&'))
  return new RegExp(`^${parts.join('.*')}$`, 's')
}

interface Step {
  readonly command: string
  readonly output: string | null
}

function stepsOf(section: string): Step[] {
  return [...section.matchAll(/^```(sh|console)\n(.*?)^```/gms)].flatMap(([, language, code]) =>
    language === 'sh'
      ? code
          .trim()
          .split('\n')
          .map((command) => ({ command, output: null }))
      : code
          .split(/^\$ /m)
          .slice(1)
          .map((text) => {
            const [command, ...lines] = text.split('\n')
            return { command, output: lines.join('\n') }
          }),
  )
}

export class PageFollower {
  readonly #options: { readonly cwd: string; readonly env: NodeJS.ProcessEnv }
  readonly #sections: Map<string, Step[]>
  /** Each command has its own shell, so the `cd` and `export` commands so far are repeated. */
  readonly #session: string[] = []

  constructor(pages: readonly string[], options: { readonly cwd: string; readonly env: NodeJS.ProcessEnv }) {
    this.#options = options
    const sections = pages
      .flatMap((page) => page.split(/^#+ /m))
      .map((text) => [text.split('\n')[0], stepsOf(text)] as const)
    this.#sections = new Map(sections.filter(([, steps]) => steps.length > 0))
  }

  /** The sections with commands that have not been followed. */
  get remainingTitles(): string[] {
    return [...this.#sections.keys()]
  }

  attempt(command: string): Promise<Outcome> {
    return tryExecute(['sh', '-ec', [...this.#session, command].join('\n')], { ...this.#options, input: '' })
  }

  async run(command: string): Promise<string> {
    const { code, stdout, output } = await this.attempt(command)
    assert.equal(code, 0, `${command}\n${output}`)
    if (/^(cd|export) /.test(command)) this.#session.push(command)
    return stdout.trim()
  }

  /** Resolves to the output of each command. `replace` may run something else in a command's place, and then returns true. */
  async follow(
    title: string,
    replace: (command: string) => Promise<boolean> = async () => false,
  ): Promise<string[]> {
    const steps = this.#sections.get(title)
    assert.ok(steps, `no section with commands is called "${title}"`)
    this.#sections.delete(title)
    const outputs = []
    for (const { command, output } of steps) {
      if (await replace(command)) continue
      outputs.push(await this.run(command))
      if (output !== null) assert.match(outputs.at(-1), outputPattern(output))
    }
    return outputs
  }
}

/** The indented commands in a command's output. */
export function printedCommands(output: string): string[] {
  return output.match(/(?<=^ {2})\S.*$/gm) ?? []
}
