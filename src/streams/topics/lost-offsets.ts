/**
 * Finds inputs whose committed offsets have expired, or were deleted with the group.
 *
 * To the group, that looks like a first start, which would add the whole input to the stores again. So the manifest records which
 * inputs have had offsets.
 */
import { Client } from '../../client/index.ts'
import type { Admin, Cluster } from '../../client/internal.ts'
import { RESET_ADVICE, TopologyError } from '../errors.ts'
import type { Warning } from '../runtime/events.ts'
import { type FirstInputs, type Manifest, readManifest, updateManifest } from './manifest.ts'

export async function fetchCommittedTopics(admin: Admin, applicationId: string): Promise<Set<string>> {
  return new Set((await admin.listGroupOffsets(applicationId)).map(({ topic }) => topic))
}

export function withCommits(inputs: FirstInputs, committed: ReadonlySet<string>): FirstInputs {
  const marked = Object.entries(inputs).map(([topic, { id, partitionCount }]) => [
    topic,
    { id, partitionCount, ...(committed.has(topic) && { hasOffsets: true }) },
  ])
  return Object.fromEntries(marked)
}

/** Throws if a store would get the input again. Without one, deleting the group is the usual way to repeat the input. */
export function checkOffsets(
  applicationId: string,
  { entries, inputs }: Pick<Required<Manifest>, 'entries' | 'inputs'>,
  committed: ReadonlySet<string>,
  warn: (warning: Warning) => void,
): void {
  const lost = Object.keys(inputs).filter((topic) => inputs[topic]?.hasOffsets && !committed.has(topic))
  const lossOf = (topics: string): string =>
    `The committed offsets of ${topics} have expired (offsets.retention.minutes) or were deleted`

  if (lost.length > 0 && entries.some(({ layout }) => layout !== 'repartition'))
    throw new TopologyError(
      `${lossOf(lost.join(', '))}, so the stores would get records twice or miss some. Choose where to continue with \`sluice group reset ${applicationId}\`, or ${RESET_ADVICE}.`,
    )
  for (const topic of lost)
    warn({ kind: 'offsets-lost', topic, message: `${lossOf(topic)}. Records may be repeated or missed.` })
}

/** For a running instance, whose commit has given `topics` their first offsets. */
export async function recordCommits(
  cluster: Cluster,
  applicationId: string,
  topics: readonly string[],
): Promise<void> {
  const client = Client.untraced(cluster)
  try {
    const manifest = await readManifest(client, applicationId)
    if (manifest?.inputs === undefined) return
    const marked = Object.keys(manifest.inputs).filter((topic) => manifest.inputs?.[topic]?.hasOffsets)
    const inputs = withCommits(manifest.inputs, new Set([...marked, ...topics]))
    await updateManifest(client, applicationId, manifest, { ...manifest, inputs })
  } finally {
    await client.close()
  }
}
