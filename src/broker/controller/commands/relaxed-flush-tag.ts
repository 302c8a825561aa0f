/**
 * A Sluice-specific tagged field in BrokerRegistration: the broker's static config relaxes flushing.
 *
 * The controller needs this to judge whether an unclean shutdown may have lost data, and sees only dynamic
 * configs.
 */
import { relaxesFlushing } from '../../../coordination/configs/flush-policy.ts'
import { type ConfigLookup, emptyLayers } from '../../../coordination/configs/resolve.ts'
import type { UnknownTaggedField } from '../../../protocol/schema/field.ts'

const TAG = 10_001
const NO_TOPIC_CONFIGS: ConfigLookup = new Map<string, string>()

/** Returns undefined if the static config keeps the default flush policy. */
export function writeRelaxedFlush(statics: ConfigLookup): readonly UnknownTaggedField[] | undefined {
  return relaxesFlushing(NO_TOPIC_CONFIGS, { ...emptyLayers, static: statics })
    ? [{ tag: TAG, data: Buffer.alloc(0) }]
    : undefined
}

export function readRelaxedFlush(fields: readonly UnknownTaggedField[] | undefined): boolean {
  return fields?.some(({ tag }) => tag === TAG) === true
}
