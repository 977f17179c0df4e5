#!/usr/bin/env python3
"""Writes powers_of_ten.h for protocol/formats/shortest.c: the first 128 bits of the powers of ten.

usage: powers_of_ten.py OUTPUT
"""
import sys

FIRST, LAST = -292, 324  # what a double needs


def leading_bits(exponent: int) -> int:
    """10^exponent, scaled by a power of two to exactly 128 bits and rounded up."""
    numerator: int = 10 ** max(exponent, 0)
    denominator: int = 10 ** max(-exponent, 0)
    shift = 128 - numerator.bit_length() + denominator.bit_length()
    for candidate in (shift - 1, shift, shift + 1):
        scaled: int = -(-(numerator << max(candidate, 0)) // (denominator << max(-candidate, 0)))
        if scaled.bit_length() == 128:
            return scaled
    raise ValueError(exponent)


def main(path: str) -> None:
    with open(path, "w", encoding="utf-8") as out:
        out.write("/* Written by tools/generators/powers_of_ten.py: do not edit. */\n")
        out.write(f"enum {{ POWERS_FIRST = {FIRST} }};\n")
        out.write("/* powers[k - POWERS_FIRST]: the upper and the lower half of the bits of 10^k. */\n")
        out.write("static const uint64_t powers[][2] = {\n")
        for exponent in range(FIRST, LAST + 1):
            bits = leading_bits(exponent)
            out.write(f"    {{ 0x{bits >> 64:016x}, 0x{bits & (1 << 64) - 1:016x} }},\n")
        out.write("};\n")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(sys.argv[1])
