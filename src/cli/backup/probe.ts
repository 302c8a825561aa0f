/** `sluice backup probe`: shows whether this machine can write to a bucket, and read and delete what another has written. */
import { type Command, InvalidArgumentError, Option } from 'commander'
import { messageOf } from '../../common/errors.ts'
import { MARKS_PREFIX } from '../../coordination/object-store/writer-marks.ts'
import type { CliContext } from '../context.ts'
import { outputOption } from '../grammar/flags.ts'
import { type OutputFormat, printResult } from '../output.ts'
import { type BucketFlags, bucketOf, type OpenBucket, withBucketFlags } from './bucket.ts'

interface Flags extends BucketFlags {
  readonly from: string
  readonly write?: string
  readonly take?: string
  readonly output: OutputFormat
}

function parseName(text: string): string {
  if (!/^[\w-]{1,100}$/.test(text))
    throw new InvalidArgumentError('expected letters, digits, dashes and underscores.')
  return text
}

/** A bucket must allow deletions under this prefix, and the cluster ignores other names there. */
const keyOf = (name: string): string => `${MARKS_PREFIX}probe-${name}`

async function probe(context: CliContext, open: OpenBucket, flags: Flags): Promise<void> {
  const { objects } = await bucketOf(context, open, flags.from, flags)
  const own = context.world.random.bytes(8).toString('hex')
  const isAlone = (flags.write ?? flags.take) === undefined
  const { write, take } = isAlone ? { write: own, take: own } : flags
  const attempt = <T>(verb: string, work: Promise<T>): Promise<T> =>
    work.catch((error: unknown) => {
      const isDenied = (error as NodeJS.ErrnoException).code === 'EACCES'
      const hint = isDenied ? '. All nodes must run under one user id, which must own that directory' : ''
      throw new Error(`cannot ${verb} ${objects.url}: ${messageOf(error)}${hint}`)
    })

  if (write !== undefined) await attempt('write to', objects.put(keyOf(write), Buffer.from(write)))
  if (take !== undefined) {
    if ((await attempt('read from', objects.get(keyOf(take))))?.toString() !== take)
      throw new Error(`${objects.url} lacks ${keyOf(take)}, so this is not the storage that its writer has`)
    await attempt('delete from', objects.delete(keyOf(take)))
  }
  const done = [...(write === undefined ? [] : ['write']), ...(take === undefined ? [] : ['read', 'delete'])]
  await printResult(context.terminal, flags.output, `${objects.url} allows: ${done.join(', ')}`, {
    url: objects.url,
    done,
  })
}

export function addProbeCommand(backup: Command, context: CliContext, open: OpenBucket): void {
  withBucketFlags(
    backup.command('probe').description('write, read and delete a small object in a bucket'),
    new Option('--from <url>', 'the bucket').makeOptionMandatory(),
  )
    .option('--write <name>', 'only write an object of this name, for another machine', parseName)
    .option('--take <name>', "only read and delete another machine's object", parseName)
    .addOption(outputOption())
    .action((flags: Flags) => probe(context, open, flags))
}
