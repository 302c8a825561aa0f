/** An operation that was refused before it changed anything. The message suits both the CLI and the console. */
export class Refusal extends Error {
  readonly kind: 'invalid' | 'missing' | 'conflict'

  constructor(message: string, kind: Refusal['kind'] = 'invalid') {
    super(message)
    this.kind = kind
  }
}

const TYPOGRAPHY = /^[\p{Pi}\p{Pf}\p{Zs}„]|[\p{Pi}\p{Pf}\p{Zs}]$|\p{Cf}/u

/** Refuses a pasted name that looks like another. For new objects only: whatever exists must remain removable. */
export function checkTypography(name: string): void {
  if (name !== name.normalize())
    throw new Refusal(`${name} has an accent as a character of its own, unlike a typed name; type it again`)
  if (TYPOGRAPHY.test(name))
    throw new Refusal(
      `${JSON.stringify(name)} has a typographic quote, an invisible character or a space at its end; type it again`,
    )
}
