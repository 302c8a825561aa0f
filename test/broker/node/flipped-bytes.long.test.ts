/** Every byte of a small log directory. */
import { testFlippedBytes } from './flipped-bytes.ts'

testFlippedBytes(1)
