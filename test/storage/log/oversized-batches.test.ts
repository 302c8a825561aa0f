import { expect, it } from 'vitest'
import { OversizedBatches, RECENT_REQUEST_MS } from '../../../src/storage/log/read/oversized-batches.ts'

const clock = { monotonicMs: () => RECENT_REQUEST_MS }
const running = () => ({ lastActiveMs: 1 })

function hold(batches: OversizedBatches, sizeBytes: number, connection = running()) {
  const claim = batches.claim(connection)
  return { claim, isAdmitted: claim.admitsOversized(sizeBytes) }
}

it('leaves room for small batches when large ones are refused', () => {
  const batches = new OversizedBatches(40, clock)
  const admitted = [10, 10, 10, 10, 10, 1].map((sizeBytes) => hold(batches, sizeBytes).isAdmitted)
  expect(admitted).toEqual([true, true, true, true, false, true])
  expect([batches.takeShortage(), batches.takeShortage()]).toEqual([true, false])
})

it('serves batches above the whole limit one at a time, in the order of their waiting', () => {
  const batches = new OversizedBatches(40, clock)
  const claims = [0, 1, 2, 3].map(() => hold(batches, 100).claim)
  const woken: number[] = []
  for (const index of [1, 2, 3]) claims[index].waitIfRefused(() => woken.push(index))
  claims[2].stopWaiting()
  claims[0].release()
  expect(woken).toEqual([1])
  expect(hold(batches, 100).isAdmitted).toBe(false)
  expect(claims[1].admitsOversized(100)).toBe(true)
  claims[1].release()
  expect(woken).toEqual([1, 3])
})

it("keeps a connection's place from one fetch to the next, until it is served", () => {
  const batches = new OversizedBatches(40, clock)
  const [impatient, patient] = [{}, {}]
  const woken: object[] = []
  const queue = (connection: object) => {
    const { claim } = hold(batches, 100, connection)
    claim.waitIfRefused(() => woken.push(connection))
    return claim
  }
  const served = hold(batches, 100).claim
  const timedOut = queue(impatient)
  queue(patient)
  timedOut.release()
  const second = queue(impatient)
  served.release()
  expect(woken[0]).toBe(impatient)

  expect(second.admitsOversized(100)).toBe(true)
  queue(impatient)
  second.release()
  expect(woken[1]).toBe(patient)
})

it('keeps half of the bytes from consumers that have sent no request lately', () => {
  const batches = new OversizedBatches(40, clock)
  const frozen = [5, 5, 5, 5, 5].map((sizeBytes) => hold(batches, sizeBytes, { lastActiveMs: 0 }).isAdmitted)
  // The fourth is the exempt one.
  expect(frozen).toEqual([true, true, true, true, false])
  expect(hold(batches, 10).isAdmitted).toBe(true)
})
