/** Admin calls for many objects. */
import { expect, it } from 'vitest'
import { sendInBatches } from '../../src/admin-tools/batches.ts'
import { ClientError } from '../../src/client/index.ts'

const ITEMS = Array.from({ length: 201 }, (_, index) => index)

/** `failureOf` returns the error of a request, if it fails. */
async function sent(failureOf) {
  const result = { sizes: [], done: [], failed: [], error: null }
  const send = async (items) => {
    result.sizes.push(items.length)
    const error = failureOf(items)
    if (error) throw error
  }
  await sendInBatches(ITEMS, send, {
    onDone: (item) => result.done.push(item),
    onFailed: (item) => result.failed.push(item),
  }).catch((error) => (result.error = error))
  return result
}

it('sends each item once, in order', async () => {
  expect(await sent(() => null)).toEqual({ sizes: [100, 100, 1], done: ITEMS, failed: [], error: null })
})

it('blames only the item that is refused alone', async () => {
  const refusal = new ClientError('POLICY_VIOLATION', 'refused', false)
  expect(await sent((items) => items.includes(7) && refusal)).toMatchObject({
    done: ITEMS.filter((item) => item !== 7),
    failed: [7],
    error: null,
  })
})

it('stops at an outage, without a request for each item', async () => {
  const error = new ClientError('TIMED_OUT', 'no response', true)
  expect(await sent((items) => items.includes(100) && error)).toEqual({
    sizes: [100, 100],
    done: ITEMS.slice(0, 100),
    failed: [],
    error,
  })
})
