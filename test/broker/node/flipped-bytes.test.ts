/** A sample of the bytes that flipped-bytes.long.test.ts covers. */
import { testFlippedBytes } from './flipped-bytes.ts'

testFlippedBytes(41)
