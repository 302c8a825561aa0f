/** Reports the native code that does not load, and why. The node runs without it. */
import { findLoadFailure } from '../../../common/packages.ts'
import type { World } from '../../../runtime/world.ts'

const WORK_BY_PACKAGE = {
  '@node-rs/crc32': 'Computing checksums',
  snappy: 'Snappy',
  'lz4-napi': 'Writing LZ4',
}

/** This also loads the codecs, so that no request waits for that. */
export function reportMissingPackages({
  log,
  findSendfileFailure,
}: Pick<World, 'log' | 'findSendfileFailure'>): void {
  const report = (work: string, name: string, failure: string | null): void => {
    if (failure !== null) log.warn(`${work} is slower, because ${name} did not load: ${failure}`)
  }

  for (const [name, work] of Object.entries(WORK_BY_PACKAGE)) report(work, name, findLoadFailure(name))
  report('Sending history to followers', 'node:ffi', findSendfileFailure?.() ?? null)
}
