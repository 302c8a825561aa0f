import { expect, it } from 'vitest'

/**
 * A test of a promise that the product does not keep yet. Unlike `it.fails`, it passes only for the known cause, and not for an
 * error in its set-up. Once it fails because `test` passes, make it an ordinary test.
 */
export function itIsKnownToFail(name: string, cause: string | RegExp, test: () => unknown): void {
  it(`known failure: ${name}`, () => expect(async () => await test()).rejects.toThrow(cause))
}
