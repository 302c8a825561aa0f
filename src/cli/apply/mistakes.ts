/** Collects the mistakes of all cluster files, so that one run reports them together. */
import { countOf } from '../output.ts'

const SHOWN_MAX = 20

export class Mistakes {
  readonly #found: { readonly file: string; readonly line: number; readonly message: string }[] = []

  add(file: string, line: number, message: string): void {
    this.#found.push({ file, line, message })
  }

  throwIfAny(): void {
    if (this.#found.length === 0) return
    const lines = this.#found
      .sort((a, b) => a.file.localeCompare(b.file) || a.line - b.line)
      .slice(0, SHOWN_MAX)
      .map(({ file, line, message }) => `${file}:${line}: ${message}`)
    const headline = `found ${countOf(this.#found.length, 'mistake')}, and changed nothing`
    throw new Error([headline, ...lines].join('\n'))
  }
}
