#include "gate/redis/commands/bits.h"

#include "gate/word.h"

static bool is_set(struct bytes value, uint64_t at)
{
    return at / 8 < value.len && value.data[at / 8] >> (7 - at % 8) & 1;
}

bool bits_clamp(int64_t len, int64_t *from, int64_t *to)
{
    *from += *from < 0 ? len : 0;
    *to += *to < 0 ? len : 0;
    *from = *from < 0 ? 0 : *from;
    *to = *to < 0 ? 0 : *to;
    *to = *to < len ? *to : len - 1;
    return *from <= *to;
}

int64_t bits_count(struct bytes value, int64_t from, int64_t to)
{
    int64_t count = 0;
    for (; from <= to && from % 8; from++)
        count += is_set(value, (uint64_t)from);
    for (; from + 63 <= to; from += 64)
        count += __builtin_popcountll(be64_get(value.data + from / 8));
    for (; from <= to; from++)
        count += is_set(value, (uint64_t)from);
    return count;
}

int64_t bits_find(struct bytes value, bool bit, int64_t from, int64_t to)
{
    uint8_t other = bit ? 0 : 255;
    while (from <= to) {
        if (from % 8 == 0 && from + 7 <= to && value.data[from / 8] == other)
            from += 8;
        else if (is_set(value, (uint64_t)from) == bit)
            return from;
        else
            from++;
    }
    return -1;
}

uint64_t bits_read(struct bytes value, uint64_t at, unsigned width)
{
    uint64_t number = 0;
    for (unsigned i = 0; i < width; i++)
        number = number << 1 | is_set(value, at + i);
    return number;
}

void bits_write(uint8_t *value, uint64_t at, unsigned width, uint64_t number)
{
    for (unsigned i = width; i-- > 0; number >>= 1) {
        uint8_t *byte = &value[(at + i) / 8], one = (uint8_t)(128u >> (at + i) % 8);
        *byte = (uint8_t)(number & 1 ? *byte | one : *byte & ~one);
    }
}

bool bits_parse_type(struct bytes word, struct bits_type *out)
{
    int64_t width;
    if (word.len < 2 || (word.data[0] != 'i' && word.data[0] != 'u') ||
        !word_integer(bytes_of(word.data + 1, word.len - 1), &width))
        return false;
    *out = (struct bits_type){.is_signed = word.data[0] == 'i', .width = (unsigned)width};
    return width >= 1 && width <= (out->is_signed ? 64 : 63);
}

int64_t bits_number(struct bits_type type, uint64_t bits)
{
    uint64_t sign = UINT64_C(1) << (type.width - 1);
    return type.is_signed ? (int64_t)((bits ^ sign) - sign) : (int64_t)bits;
}

bool bits_add(struct bits_type type, int64_t number, int64_t more, enum bits_overflow how, int64_t *out)
{
    __int128 one = 1, sum = (type.is_signed ? number : (__int128)(uint64_t)number) + more;
    __int128 most = (one << (type.width - type.is_signed)) - 1, least = type.is_signed ? -most - 1 : 0;
    bool fits = sum >= least && sum <= most;
    if (fits)
        *out = (int64_t)sum;
    else if (how == BITS_SATURATE)
        *out = (int64_t)(sum < least ? least : most);
    else
        *out = bits_number(type, (uint64_t)sum & (UINT64_MAX >> (64 - type.width)));
    return fits || how != BITS_FAIL;
}
