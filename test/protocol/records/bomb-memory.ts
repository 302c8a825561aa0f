/**
 * Decompresses one bomb under a limit, and prints the outcome and the growth of peak memory. The tests run it
 * in a separate process to isolate that measurement.
 */

import { decompress } from '../../../src/protocol/compression/compression.ts'
import { threadCpuMs } from '../../support/cpu-time.ts'
import { bombs } from './bombs.ts'

const [name = '', bound = '0'] = process.argv.slice(2)
const bomb = bombs[name]
if (bomb === undefined) throw new Error(`no bomb ${name}`)
// Warm up the codec, so that its one-time allocations are not measured.
decompress(bomb.codec, Buffer.alloc(64), 64)
const bytes = bomb.make()
const peakBefore = process.resourceUsage().maxRSS
const start = threadCpuMs()
const result = decompress(bomb.codec, bytes, Number(bound))
const cpuMs = threadCpuMs() - start
const grownBytes = (process.resourceUsage().maxRSS - peakBefore) * 1024
console.log(
  JSON.stringify({
    result: result.ok ? 'unpacked' : result.error,
    grownBytes,
    cpuMs,
    sizeBytes: bytes.length,
  }),
)
