;; Decodes LZ4 and Snappy blocks with 128-bit SIMD. `npm run build` assembles this into block-decoders-binary.ts.
;;
;; Both decoders read [$from, $end), write from $start up to $limit, and return the end of their output, or -1.
;; They copy 16 bytes at a time, so they may read and write up to 32 bytes past either range. The caller leaves room for that.
;; The memory still holds earlier blocks, but none of their bytes can end up in the output: a literal must lie
;; before $end, and a match must start between $start and the current position.
(module
  ;; The first 512 bytes hold the tables of $copyMatch. The caller owns the rest.
  (import "host" "memory" (memory 1))

  ;; For each distance below 16: at 16 * distance, the lanes that repeat a pattern of that length. At 256 + distance,
  ;; the largest multiple of the distance that fits a vector.
  (func $fillTables (local $at i32) (local $distance i32)
    (local.set $at (i32.const 16))
    (loop $lanes
      (local.set $distance (i32.shr_u (local.get $at) (i32.const 4)))
      (i32.store8 (local.get $at) (i32.rem_u (i32.and (local.get $at) (i32.const 15)) (local.get $distance)))
      (i32.store8 offset=256 (local.get $distance)
        (i32.sub (i32.const 16) (i32.rem_u (i32.const 16) (local.get $distance))))
      (br_if $lanes (i32.lt_u (local.tee $at (i32.add (local.get $at) (i32.const 1))) (i32.const 256)))))
  (start $fillTables)

  ;; Copies front to back, so the ranges may overlap if they are at least 16 bytes apart.
  (func $copy (param $from i32) (param $to i32) (param $length i32) (local $stop i32)
    (local.set $stop (i32.add (local.get $to) (local.get $length)))
    (loop $vectors
      (v128.store (local.get $to) (v128.load (local.get $from)))
      (v128.store offset=16 (local.get $to) (v128.load offset=16 (local.get $from)))
      (local.set $from (i32.add (local.get $from) (i32.const 32)))
      (br_if $vectors (i32.lt_u (local.tee $to (i32.add (local.get $to) (i32.const 32))) (local.get $stop)))))

  ;; A match that is closer than its length repeats its first $distance bytes.
  (func $copyMatch (param $to i32) (param $distance i32) (param $length i32)
    (local $stop i32) (local $step i32) (local $pattern v128)
    (if (i32.ge_u (local.get $distance) (i32.const 16))
      (then
        (call $copy (i32.sub (local.get $to) (local.get $distance)) (local.get $to) (local.get $length))
        (return)))

    (local.set $pattern
      (i8x16.swizzle
        (v128.load (i32.sub (local.get $to) (local.get $distance)))
        (v128.load (i32.shl (local.get $distance) (i32.const 4)))))
    (local.set $step (i32.load8_u offset=256 (local.get $distance)))
    (local.set $stop (i32.add (local.get $to) (local.get $length)))
    (loop $vectors
      (v128.store (local.get $to) (local.get $pattern))
      (br_if $vectors (i32.lt_u (local.tee $to (i32.add (local.get $to) (local.get $step))) (local.get $stop)))))

  ;; A sequence is a token with two lengths, literals, and a match's distance. A length of 15 continues in further bytes.
  ;; Lengths cannot overflow, because a block has at most 1 MiB.
  (func (export "lz4") (param $from i32) (param $end i32) (param $start i32) (param $limit i32) (result i32)
    (local $to i32) (local $token i32) (local $length i32) (local $more i32) (local $distance i32) (local $match i32)
    (local.set $to (local.get $start))
    (block $corrupt
      (loop $sequences
        (br_if $corrupt (i32.ge_u (local.get $from) (local.get $end)))
        (local.set $token (i32.load8_u (local.get $from)))
        (local.set $from (i32.add (local.get $from) (i32.const 1)))

        (local.set $length (i32.shr_u (local.get $token) (i32.const 4)))
        (if (i32.ne (local.get $length) (i32.const 15))
          (then (v128.store (local.get $to) (v128.load (local.get $from))))
          (else
            (loop $bytes
              (br_if $corrupt (i32.ge_u (local.get $from) (local.get $end)))
              (local.set $length (i32.add (local.get $length) (local.tee $more (i32.load8_u (local.get $from)))))
              (local.set $from (i32.add (local.get $from) (i32.const 1)))
              (br_if $bytes (i32.eq (local.get $more) (i32.const 255))))
            (br_if $corrupt (i32.gt_u (local.get $length) (i32.sub (local.get $end) (local.get $from))))
            (br_if $corrupt (i32.gt_u (local.get $length) (i32.sub (local.get $limit) (local.get $to))))
            (call $copy (local.get $from) (local.get $to) (local.get $length))))
        (local.set $from (i32.add (local.get $from) (local.get $length)))
        (local.set $to (i32.add (local.get $to) (local.get $length)))

        ;; The last sequence has literals only. Short literals are checked here, or with the match that follows them.
        (if (i32.gt_u (i32.add (local.get $from) (i32.const 2)) (local.get $end))
          (then
            (br_if $corrupt (i32.ne (local.get $from) (local.get $end)))
            (br_if $corrupt (i32.gt_u (local.get $to) (local.get $limit)))
            (return (local.get $to))))

        (local.set $distance (i32.load16_u (local.get $from)))
        (local.set $from (i32.add (local.get $from) (i32.const 2)))
        (local.set $length (i32.add (i32.and (local.get $token) (i32.const 15)) (i32.const 4)))
        (if (i32.eq (local.get $length) (i32.const 19))
          (then
            (loop $bytes
              (br_if $corrupt (i32.ge_u (local.get $from) (local.get $end)))
              (local.set $length (i32.add (local.get $length) (local.tee $more (i32.load8_u (local.get $from)))))
              (local.set $from (i32.add (local.get $from) (i32.const 1)))
              (br_if $bytes (i32.eq (local.get $more) (i32.const 255))))))

        ;; A distance of 0 wraps around, and fails too.
        (br_if $corrupt
          (i32.ge_u (i32.sub (local.get $distance) (i32.const 1)) (i32.sub (local.get $to) (local.get $start))))
        (br_if $corrupt (i32.gt_u (i32.add (local.get $to) (local.get $length)) (local.get $limit)))
        (block $copied
          (block $general
            (br_if $general (i32.lt_u (local.get $distance) (i32.const 16)))
            (br_if $general (i32.gt_u (local.get $length) (i32.const 32)))
            (local.set $match (i32.sub (local.get $to) (local.get $distance)))
            (v128.store (local.get $to) (v128.load (local.get $match)))
            (v128.store offset=16 (local.get $to) (v128.load offset=16 (local.get $match)))
            (br $copied))
          (call $copyMatch (local.get $to) (local.get $distance) (local.get $length)))
        (local.set $to (i32.add (local.get $to) (local.get $length)))
        (br $sequences)))
    (i32.const -1))

  ;; $from follows the block's size. The low two bits of an element's tag select a literal (0), or a match whose distance
  ;; has 11, 16 or 32 bits.
  (func (export "snappy") (param $from i32) (param $end i32) (param $start i32) (param $limit i32) (result i32)
    (local $to i32) (local $tag i32) (local $kind i32) (local $length i32) (local $distance i32) (local $match i32)
    (local.set $to (local.get $start))
    (block $corrupt
      (loop $elements
        ;; A short literal or a distance that ran past the end is caught here, before any output is returned.
        (if (i32.ge_u (local.get $from) (local.get $end))
          (then
            (br_if $corrupt (i32.ne (local.get $from) (local.get $end)))
            (return (local.get $to))))
        (local.set $tag (i32.load8_u (local.get $from)))
        (local.set $from (i32.add (local.get $from) (i32.const 1)))
        (local.set $kind (i32.and (local.get $tag) (i32.const 3)))
        (local.set $length (i32.add (i32.shr_u (local.get $tag) (i32.const 2)) (i32.const 1)))

        (if (i32.eqz (local.get $kind))
          (then
            (if (i32.le_u (local.get $length) (i32.const 16))
              (then (v128.store (local.get $to) (v128.load (local.get $from))))
              (else
                ;; The lengths 61 to 64 announce 1 to 4 bytes that hold the real length, less one.
                (if (i32.gt_u (local.get $length) (i32.const 60))
                  (then
                    (i32.and
                      (i32.load (local.get $from))
                      (i32.shr_u (i32.const -1) (i32.shl (i32.sub (i32.const 64) (local.get $length)) (i32.const 3))))
                    (local.set $from (i32.add (local.get $from) (i32.sub (local.get $length) (i32.const 60))))
                    (local.set $length (i32.add (i32.const 1)))
                    (br_if $corrupt (i32.gt_u (local.get $from) (local.get $end)))
                    (br_if $corrupt (i32.eqz (local.get $length)))))
                (br_if $corrupt (i32.gt_u (local.get $length) (i32.sub (local.get $end) (local.get $from))))
                (br_if $corrupt (i32.gt_u (local.get $length) (i32.sub (local.get $limit) (local.get $to))))
                (call $copy (local.get $from) (local.get $to) (local.get $length))))
            (local.set $from (i32.add (local.get $from) (local.get $length)))
            (local.set $to (i32.add (local.get $to) (local.get $length)))
            (br_if $elements (i32.le_u (local.get $to) (local.get $limit)))
            (br $corrupt)))

        ;; The two common kinds alternate unpredictably, so `select` is faster than a branch.
        (if (i32.ne (local.get $kind) (i32.const 3))
          (then
            (local.set $distance
              (select
                (i32.load16_u (local.get $from))
                (i32.or (i32.shl (i32.and (local.get $tag) (i32.const 0xe0)) (i32.const 3)) (i32.load8_u (local.get $from)))
                (i32.and (local.get $tag) (i32.const 2))))
            (local.set $length
              (select
                (local.get $length)
                (i32.add (i32.and (i32.shr_u (local.get $tag) (i32.const 2)) (i32.const 7)) (i32.const 4))
                (i32.and (local.get $tag) (i32.const 2))))
            (local.set $from (i32.add (local.get $from) (local.get $kind))))
          (else
            (local.set $distance (i32.load (local.get $from)))
            (local.set $from (i32.add (local.get $from) (i32.const 4)))))

        ;; A distance of 0 wraps around, and fails too.
        (br_if $corrupt
          (i32.ge_u (i32.sub (local.get $distance) (i32.const 1)) (i32.sub (local.get $to) (local.get $start))))
        (br_if $corrupt (i32.gt_u (i32.add (local.get $to) (local.get $length)) (local.get $limit)))
        (block $copied
          (block $general
            (br_if $general (i32.lt_u (local.get $distance) (i32.const 16)))
            (br_if $general (i32.gt_u (local.get $length) (i32.const 32)))
            (local.set $match (i32.sub (local.get $to) (local.get $distance)))
            (v128.store (local.get $to) (v128.load (local.get $match)))
            (v128.store offset=16 (local.get $to) (v128.load offset=16 (local.get $match)))
            (br $copied))
          (call $copyMatch (local.get $to) (local.get $distance) (local.get $length)))
        (local.set $to (i32.add (local.get $to) (local.get $length)))
        (br $elements)))
    (i32.const -1)))
