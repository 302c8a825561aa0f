/** A store whose calls run in the transfer thread. */
import { expect, it, vi } from 'vitest'
import { openBackupStore } from '../../../src/broker/backup/restore/open-store.ts'
import { errorFieldsOf } from '../../../src/broker/object-store/thread-store.ts'
import { withBlame } from '../../../src/common/failures.ts'
import { tierKeys } from '../../../src/protocol/stored/tier.ts'
import { nodeObjectStores } from '../../../src/runtime/node/objects/stores.ts'
import { nodeRandom } from '../../../src/runtime/node/random.ts'
import { createNodeClock } from '../../../src/runtime/node/timers/clock.ts'
import { S3Error } from '../../../src/runtime/objects/s3-error.ts'
import {
  checkObject,
  openBlocks,
  readBlocks,
  UnreadableObject,
} from '../../../src/storage/object-store/blocks.ts'
import { ObjectDraft } from '../../../src/storage/object-store/object-draft.ts'
import { TierStore } from '../../../src/storage/tiering/tier-store.ts'
import { execute } from '../../support/processes.ts'
import { refusal, startMockS3 } from './support/mock-s3.ts'
import { scratchDirectory } from './support/scratch.ts'

const FRAGILE = new URL('./support/fragile-thread.ts', import.meta.url)
const stores = () => nodeObjectStores(createNodeClock())
const open = (options, key = null) => openBackupStore({ objects: stores(), random: nodeRandom }, options, key)

it.each([
  ['s3', true],
  ['s3', false],
  ['file', true],
  ['file', false],
])('writes and reads blocks in %s, encrypted: %s', async (kind, isEncrypted) => {
  using s3 = await startMockS3()
  const store = new TierStore(
    open(
      kind === 's3' ? s3.options : { url: `file://${scratchDirectory()}` },
      isEncrypted ? Buffer.alloc(32, 1) : null,
    ),
  )
  const segment = { directory: 'd/', revision: 1, id: 'a', baseOffset: 0, endOffset: 9 }
  const key = tierKeys.segment(segment)
  const texts = ['a'.repeat(200_000), '', 'small', 'b'.repeat(300_000)]
  const draft = new ObjectDraft(store)
  const blocks = texts.map((text) => draft.add(Buffer.from(text)))
  await draft.upload(key)

  expect([...openBlocks(store.cipher, key, 0, await store.objects.get(key))].map(String)).toEqual(texts)
  const downloadsToThisThread = vi.spyOn(store.objects, 'get')
  expect((await readBlocks(store, key)).map(String)).toEqual(texts)
  expect((await readBlocks(store, key, blocks[2])).map(String)).toEqual(['small'])
  const read = async (...span) => (await store.borrowSpan(segment, span)).map(({ bytes }) => String(bytes))
  expect(await read(blocks[1], blocks[3])).toEqual(['', texts[3]])
  expect(await read(blocks[2])).toEqual(['small'])
  expect(await checkObject(store, key)).toBe(draft.sizeBytes)
  expect(downloadsToThisThread).not.toHaveBeenCalled()

  await store.objects.delete(key)
  expect(await store.objects.get(key)).toBeNull()
})

it('lists a directory, and refuses one that does not exist', async () => {
  const url = `file://${scratchDirectory()}`
  const { objects } = open({ url })
  const keys = ['a/1', 'a/2', 'a/b/3', 'a/b/4']
  await Promise.all([...keys, 'c/5'].map((key) => objects.put(key, Buffer.from(key))))
  expect([(await objects.list('a/')).sort(), await objects.list('none/')]).toEqual([keys, []])
  await expect(objects.get('a')).rejects.toMatchObject({ code: 'EISDIR' })
  await expect(open({ url: `${url}/unmounted` }).objects.get('a')).rejects.toThrow('Create or mount it')
})

it.each([
  [refusal(404, 'NoSuchKey'), UnreadableObject, { objectKey: 'k', fault: 'missing' }],
  [refusal(403, 'InvalidObjectState'), UnreadableObject, { objectKey: 'k', fault: 'archived' }],
  [{ body: 'no block' }, UnreadableObject, { objectKey: 'k', fault: 'corrupt' }],
  [refusal(403, 'AccessDenied'), S3Error, { blame: 'setup', status: 403, code: 'AccessDenied' }],
  [refusal(404, 'NoSuchUpload'), S3Error, { blame: 'transient' }],
])('keeps the class of the error for $body', async (response, errorClass, fields) => {
  using s3 = await startMockS3(() => response)
  const error = await checkObject(open(s3.options), 'k').catch((error) => error)
  expect(error).toBeInstanceOf(errorClass)
  expect(error).toMatchObject(fields)
})

it('keeps a blame that was added to an error, and drops what cannot be sent', () => {
  const error = withBlame(Object.assign(new Error('late'), { retry() {} }), 'transient')
  expect(errorFieldsOf(error)).toEqual({ name: 'Error', message: 'late', blame: 'transient' })
})

it.each([
  ['exit', 'exit code 3'],
  ['throw', 'a bug'],
])('fails all calls of a thread that dies by %s, and replaces it', async (action, reason) => {
  const call = (body: string) => stores().threadOf(FRAGILE).call(body)
  const firstId = await call('id')
  expect(await call('id')).toBe(firstId)

  const failure = { reason: { blame: 'transient', message: expect.stringContaining(reason) } }
  expect(await Promise.allSettled([call('hang'), call(action)])).toMatchObject([failure, failure])
  expect(await call('id')).toBeGreaterThan(firstId)
})

it('keeps its process alive during each call, and no longer', async () => {
  const program = `
    import { WorkerThread } from '${new URL('../../../src/runtime/node/objects/thread.ts', import.meta.url)}'
    const thread = new WorkerThread(new URL('${FRAGILE}'))
    await thread.call('id')
    await new Promise(setImmediate)
    await thread.call('throw').catch(() => thread.call('id'))
    console.log('done')`
  const stdout = await execute([process.execPath, '--input-type=module', '-e', program], { timeout: 30_000 })
  expect(stdout).toBe('done\n')
})
