/** Damages the objects of a simulated store, and reads the commands' reports of that. */
import { expect } from 'vitest'

/** Flips a bit in every object that has the text. Returns a function that undoes it. */
export function corrupt({ store }, text: string, part = '/packs/') {
  const found = [...store.objects].filter(([key, body]) => key.includes(part) && body.includes(text))
  expect(found.length).toBeGreaterThan(0)
  for (const [key, body] of found) flip({ store }, key, body.indexOf(text))
  return () => {
    for (const [key, body] of found) store.objects.set(key, body)
  }
}

/** A negative position counts from the end. */
export function flip({ store }, key: string, position: number) {
  const body = Buffer.from(store.objects.get(key))
  body[position < 0 ? body.length + position : position] ^= 1
  store.objects.set(key, body)
}

/** The command's JSON, with its standard error, and its losses as "orders-0 3..5 corrupt". */
export async function report(stage, words: string, expectedExitCode = 0) {
  const { output, errors, exitCode } = await stage.sluice(`${words} --json`)
  expect(exitCode, errors).toBe(expectedExitCode)
  const fields = JSON.parse(output)
  const lost = fields.losses.flatMap(({ topic, partition, ranges }) =>
    ranges.map(
      ({ fromOffset, toOffset, cause }) => `${topic}-${partition} ${fromOffset}..${toOffset} ${cause}`,
    ),
  )
  return { ...fields, errors, lost }
}

export async function failure(stage, words: string): Promise<string> {
  const { errors, exitCode } = await stage.sluice(words)
  expect(exitCode).not.toBe(0)
  return errors
}

/** Calls `before` with the key and range of each get, for the commands that are started from now on. */
export function beforeGets({ store }, before) {
  store.connect = (...parameters) => {
    const connected = Object.getPrototypeOf(store).connect.apply(store, parameters)
    return {
      ...connected,
      get: async (key, range) => (await before(key, range)) ?? (await connected.get(key, range)),
    }
  }
}
