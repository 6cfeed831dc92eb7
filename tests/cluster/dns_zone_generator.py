"""Seeded zone files in every syntax that kvcli dns import reads, valid or with one small fault."""
import base64
import random

ZONE = 'example.test'

# The fields of each type. A word is the name of a method of Fields.
LAYOUTS = {
    'A': 'ipv4', 'AAAA': 'ipv6', 'PTR': 'name', 'MB': 'name', 'MG': 'name', 'MR': 'name', 'NSAP-PTR': 'name',
    'MX': 'u16 name', 'AFSDB': 'u16 name', 'RT': 'u16 name', 'KX': 'u16 name', 'LP': 'u16 name',
    'MINFO': 'name name', 'RP': 'name name', 'TALINK': 'name name', 'PX': 'u16 name name',
    'TXT': 'strings', 'SPF': 'strings', 'NINFO': 'strings', 'AVC': 'strings', 'HINFO': 'string string',
    'ISDN': 'string string', 'GPOS': 'string string string', 'X25': 'digits',
    'SRV': 'u16 u16 u16 name', 'NAPTR': 'u16 u16 string string regexp name',
    'CAA': 'u8 tag string', 'URI': 'u16 u16 uri',
    'DS': 'u16 algorithm digest', 'CDS': 'u16 algorithm digest', 'DLV': 'u16 algorithm digest',
    'SSHFP': 'u8 fingerprint', 'TLSA': 'u8 u8 u8 hex', 'SMIMEA': 'u8 u8 u8 hex', 'ZONEMD': 'u32 u8 zone_digest',
    'DNSKEY': 'u16 u8 algorithm base64', 'CDNSKEY': 'u16 u8 algorithm base64', 'KEY': 'u8 u8 algorithm base64',
    'CERT': 'cert_type u16 algorithm base64', 'OPENPGPKEY': 'base64', 'DHCID': 'base64', 'SINK': 'u8 u8 u8 base64',
    'EID': 'hex', 'NIMLOC': 'hex', 'CSYNC': 'u32 u16 types', 'HIP': 'u8 hip name',
    'SVCB': 'u16 name svc_params', 'HTTPS': 'u16 name svc_params',
    'IPSECKEY': 'u8 ipsec_gateway base64', 'AMTRELAY': 'u8 relay', 'DOA': 'u32 u32 u8 uri base64',
    'LOC': 'location', 'APL': 'prefixes', 'WKS': 'ipv4 ports', 'NSAP': 'nsap', 'ATMA': 'atma', 'A6': 'a6',
    'NID': 'u16 ilnp', 'L32': 'u16 ipv4', 'L64': 'u16 ilnp', 'EUI48': 'eui48', 'EUI64': 'eui64',
    'NULL': 'generic', 'TYPE65280': 'generic',
}
COMMON_TYPES = ['A', 'AAAA', 'MX', 'TXT', 'SRV', 'CAA', 'NAPTR', 'HTTPS']

LABELS = ['www', 'Mail', 'a-1', '_sip', '_tcp', '0', 'x' * 63, r'a\.b', r'My\ Printer', r'B\195\188ro._ipp',
          'Büro._ipp', r'\065b', r'q\"\;\(', r'\@', r'\$x', 'a/b']
STRINGS = ['word', '""', '"two words"', '"a;b(c)"', r'"say \"hi\""', r'back\\slash', r'\000\255', '"grüß"',
           r'a\ b', '"' + 'x' * 255 + '"', '"tab\there"', 'ca.example', '$x', '@']
REGEXPS = ['""', '"!^.*$!sip:info@example.test!"', r'"!^\\+49([0-9]{2,4})(.*)$!tel:\\2-\\1!i"',
           '"/(a|[[:digit:]])+/x/"']


class Fields:
    """Each method returns the words of one valid field."""

    def __init__(self, rng):
        self.rng = rng

    def one_of(self, *choices):
        return [self.rng.choice(choices)]

    def some_of(self, *choices):
        return self.rng.sample(choices, self.rng.randint(0, len(choices)))

    def number(self, top):
        return self.one_of('0', '007', str(top), str(self.rng.randint(0, top)))

    def split(self, text):
        cut = self.rng.randrange(len(text))
        return [part for part in (text[:cut], text[cut:]) if part]

    def bytes(self, count=None):
        return self.rng.randbytes(count or self.rng.randint(1, 40))

    def relative_name(self):
        return '.'.join(self.rng.sample(LABELS, self.rng.randint(1, 2)))

    def u8(self):
        return self.number(2**8 - 1)

    def u16(self):
        return self.number(2**16 - 1)

    def u32(self):
        return self.number(2**32 - 1)

    def ipv4(self):
        return ['.'.join(str(byte) for byte in self.bytes(4))]

    def ipv6(self):
        return self.one_of('::', '::ffff:192.0.2.1', '2001:DB8::' + self.bytes(2).hex(), self.bytes(16).hex(':', 2))

    def name(self):
        return self.one_of('@', '.', self.relative_name(), self.relative_name() + '.Example.NET.')

    def string(self):
        return self.one_of(*STRINGS)

    def strings(self):
        return self.rng.choices(STRINGS, k=self.rng.randint(1, 3))

    def digits(self):
        return [str(self.rng.randint(1000, 10**9))]

    def regexp(self):
        return self.one_of(*REGEXPS)

    def tag(self):
        return self.one_of('issue', 'issuewild', 'Iodef', 'x1')

    def uri(self):
        return self.one_of('"https://example.test/a;b"', '""')

    def algorithm(self):
        return self.one_of('8', '13', 'RSASHA256', 'ed25519', '200')

    def cert_type(self):
        return self.one_of('PKIX', 'pgp', '65535')

    def hex(self, count=None):
        return self.split(self.bytes(count).hex())

    def base64(self):
        return self.split(base64.b64encode(self.bytes(self.rng.randint(3, 40))).decode())

    def typed_digest(self, sizes):
        kind = self.rng.choice(list(sizes))
        return [kind] + self.hex(sizes[kind])

    def digest(self):
        return self.typed_digest({'1': 20, '2': 32, 'SHA-256': 32, '4': 48, '200': 5})

    def fingerprint(self):
        return self.typed_digest({'1': 20, '2': 32, '200': 5})

    def zone_digest(self):
        return self.typed_digest({'1': 48, '2': 64, '200': 12})

    def types(self):
        return self.some_of('A', 'ns', 'AAAA', 'CAA', 'TYPE65280')

    def hip(self):
        return [self.bytes(16).hex(), ''.join(self.base64())]

    def svc_params(self):
        params = self.some_of('port=' + self.u16()[0], f'ipv4hint={self.ipv4()[0]},{self.ipv4()[0]}',
                              f'ipv6hint="{self.ipv6()[0]}"', 'ech=' + ''.join(self.base64()), 'dohpath=/q{?dns}',
                              r'key667="a b\210"', 'key65280')
        if self.rng.random() < 0.6:
            params += self.one_of('alpn=h2', 'alpn="h3,h2"', r'alpn="f\\\\o\\,o,h2"') + self.some_of('no-default-alpn')
        if params and self.rng.random() < 0.3:
            params.append('mandatory=' + ','.join(param.split('=')[0] for param in params[:2]))
        self.rng.shuffle(params)
        return params

    def gateway(self):
        return self.rng.choice([['0', '.'], ['1'] + self.ipv4(), ['2'] + self.ipv6(), ['3'] + self.name()])

    def ipsec_gateway(self):
        form, address = self.gateway()
        return [form] + self.u8() + [address]

    def relay(self):
        return self.one_of('0', '1') + self.gateway()

    def location(self):
        def angle(top, letters):
            parts = [str(self.rng.randrange(top)), str(self.rng.randrange(60))] + self.one_of('0', '59.999', '7.5')
            return parts[:self.rng.randint(1, 3)] + self.one_of(*letters)
        sizes = self.rng.choices(['0', '0.05m', '1m', '25', '90000000m'], k=self.rng.randint(0, 3))
        return angle(90, 'NS') + angle(180, 'EW') + self.one_of('0', '-0.5m', '-100000m', '42849672.95m') + sizes

    def prefixes(self):
        return self.some_of('1:192.0.2.0/24', '!1:0.0.0.0/0', '2:2001:db8::/32', f'!2:{self.ipv6()[0]}/128')

    def ports(self):
        return self.one_of('tcp', '6', 'UDP') + self.some_of('0', '25', '443', '1023')

    def nsap(self):
        return ['0x' + self.bytes(self.rng.randint(1, 20)).hex('.', 2)]

    def atma(self):
        return self.one_of('+49.30.1234', self.bytes(20).hex('.', 4))

    def a6(self):
        return self.rng.choice([['0'] + self.ipv6(), ['64', '::1:2'] + self.name(), ['128'] + self.name()])

    def ilnp(self):
        return [self.bytes(8).hex(':', 2)]

    def eui48(self):
        return [self.bytes(6).hex('-')]

    def eui64(self):
        return [self.bytes(8).hex('-')]

    def generic(self):
        count = self.rng.randint(0, 9)
        return [r'\#', str(count)] + (self.hex(count) if count else [])

    def data(self, rrtype):
        return [word for field in LAYOUTS[rrtype].split() for word in getattr(self, field)()]


def damage(rng, words):
    """Makes one small change to a record's data. The result may still be valid."""
    words = list(words)
    if not words:
        return ['x']
    at = rng.randrange(len(words))
    word = words[at]
    numbers = ['-1', '256', '65536', '80800', '4294967296', '18446744073709551617', '1x', '1.5']
    if word.isdigit() and rng.random() < 0.7:
        words[at] = rng.choice(numbers)
    elif '"' in word:
        words[at:at + 1] = rng.choice([[], [word, word], [word[:-1] + r'\256"'], [word[:-1] + 'x"']])
    else:
        words[at:at + 1] = rng.choice([[], [word, word], [word + '0'], [word + '..'], [word + r'\9'], [word[1:]]])
    return words


# BIND refuses each of these lines in any zone.
FAULTS = [
    'f 1y A 192.0.2.1', 'f 36oo A 192.0.2.1', 'f 1h30 A 192.0.2.1', 'f -5 A 192.0.2.1', 'f 5 5 A 192.0.2.1',
    'f 4294967296 A 192.0.2.1', 'f CH A 192.0.2.1', 'f AAA ::1', 'f A', 'f ANY 1', 'f MD a', 'f TYPE65536 \\# 0',
    'f..g A 192.0.2.1', 'x' * 64 + ' A 192.0.2.1', '.'.join(['x' * 63] * 4) + ' A 192.0.2.1',
    'f TXT "open', 'f TXT a )', 'f TXT ( a', r'f TXT \# 3 056162', r'f A \# 3 c00002', r'f A \# 4 c00002',
    r'f NAPTR \# 9 00010001000000c00c', r'f CAA \# 2 0000', r'f HTTPS \# 8 000100 0003 0001 01', 'f TYPE65280 1',
    'f HTTPS 1 . port=65536', 'f HTTPS 1 . port=1 port=2', 'f HTTPS 1 . mandatory=alpn', 'f HTTPS 1 . alpn=a,,b',
    'f NAPTR 1 1 "" "" "!(a!b!" .', 'f LOC 90 1 N 0 E 0',
    'f CNAME a\nf A 192.0.2.1', 'f CNAME a\nf CNAME b', 'f DNAME a\nf DNAME b', 'f DNAME a\nf CNAME b',
    f'{ZONE}. CNAME a', 'f SOA a b 1 1 1 1 1', f'{ZONE}. SOA a b 1 1 1 1 1', f'{ZONE}. DS 1 8 200 00', '*.f NS a',
    '$TTL', '$TTL 1x', '$ORIGIN a..b', '$ORIGIN a b', '$INCLUDE missing.zone', '$INCLUDE main.zone', '$UNKNOWN 1',
    '$GENERATE 5-1 f$ A 192.0.2.$', '$GENERATE 250-260 f$ A 192.0.2.$', '$GENERATE 1-2/0 f$ A 192.0.2.$',
    '$GENERATE 1-2 f${0,2,q} A 192.0.2.$', '$GENERATE 1-2 f$ MX 1 a',
]

# kvcli refuses these lines. BIND loads them with another value than the one that is written.
STRICTER_FAULTS = ['f 2147483648 A 192.0.2.1', '$TTL 4294967295', 'f EUI48 00-00-5e-00-53-2a0', 'f LOC 1 N 1 E 0 -0.5m']
LAX_IN_BIND = ['EUI48', 'EUI64', 'LOC']


class ZoneFiles:
    """`files` maps names to text, and main.zone includes the others. `must_fail` overrides BIND's verdict."""

    def __init__(self, seed):
        self.rng = rng = random.Random(seed)
        self.fields = Fields(rng)
        self.files = {}
        self.owners = 0
        lines = self.head(serial=1000 + 100 * seed) + self.body(depth=0)
        fault = rng.random()
        self.must_fail = fault < 0.01
        if self.must_fail:
            lines.append(rng.choice(STRICTER_FAULTS))
        elif fault < 0.2:
            lines.append(rng.choice(FAULTS))
            self.must_fail = lines[-1] == '$INCLUDE main.zone'  # BIND recurses until it runs out of file descriptors.
        elif fault < 0.55:
            rrtype = rng.choice([name for name in LAYOUTS if name not in LAX_IN_BIND])
            lines.append(' '.join(['f', rrtype] + damage(rng, self.fields.data(rrtype))))
        self.add_file('main.zone', lines)

    def add_file(self, name, lines):
        text = '\n'.join(lines) + '\n'
        self.files[name] = text.replace('\n', '\r\n') if self.rng.random() < 0.2 else text

    def ttl(self):
        return self.rng.choice(['0', '60', '3600', '1h', '1W2d', '1h30M', '2147483647'])

    def ttl_and_class(self):
        words = [word for word in (self.ttl(), self.rng.choice(['IN', 'in', 'CLASS1'])) if self.rng.random() < 0.4]
        self.rng.shuffle(words)
        return words

    def record(self, owner, rrtype, data):
        rng = self.rng
        if data and rng.random() < 0.2:
            cut = rng.randrange(len(data))
            data = ['('] + data[:cut] + ['; a comment with " and (\n'] + data[cut:] + [')']
        words = [owner] + self.ttl_and_class() + [rng.choice([rrtype, rrtype.lower()])] + data
        return rng.choice([' ', '\t', '   ']).join(words) + rng.choice(['', '', ' ', ' ; comment', ';x', '\n'])

    def head(self, serial):
        rng = self.rng
        lines = rng.choice([[], ['; a zone', ''], [f'$ORIGIN {ZONE}.'], ['$ORIGIN test.', '$ORIGIN example']])
        if rng.random() < 0.6:
            lines.append('$TTL ' + self.ttl())
        soa = ['ns', r'host\.master', str(serial)] + [self.ttl() for _ in range(4)]
        return lines + [self.record(rng.choice(['@', ZONE.upper() + '.']), 'SOA', soa),
                        self.record('', 'NS', ['ns']), self.record('ns', 'A', ['192.0.2.1'])]

    def new_owner(self):
        self.owners += 1
        return self.rng.choice(['', '', '*.', self.fields.relative_name() + '.']) + f'n{self.owners}'

    def plain_records(self):
        rng, owner = self.rng, self.new_owner()
        types = rng.choices(COMMON_TYPES, k=2) + rng.choices(list(LAYOUTS), k=2)
        owners = [owner] + [rng.choice(['', owner, owner.upper()]) for _ in types[1:]]
        return [self.record(name, rrtype, self.fields.data(rrtype)) for name, rrtype in zip(owners, types)]

    def special_records(self):
        owner = self.new_owner().lstrip('*.')
        return [self.record(*record) for record in self.rng.choice([
            [(owner, 'CNAME', ['Target']), (owner.upper(), 'CNAME', ['tARGET'])],
            [(owner, 'DNAME', ['example.net.']), ('', 'TXT', ['beside']), ('below.' + owner, 'TXT', ['occluded'])],
            [(owner, 'NS', ['ns.example.net.']), ('', 'DS', self.fields.data('DS'))],
            [(owner, 'A', ['192.0.2.1']), ('between', 'TXT', ['x']), (owner, 'A', ['192.0.2.2'])],
            [(owner, 'TYPE1', [r'\#', '4', 'C0', '000201']), ('', 'MX', [r'\#', '5', '000a016100'])],
            [('outside.example.net.', 'A', ['192.0.2.1']), (owner, 'TXT', [r'\#', 'a'])],
        ])]

    def generated_records(self):
        rng = self.rng
        self.owners += 1
        number = rng.choice(['$', '${-1}', '${10,3}', '${0,2,x}', '${250,0,X}', '${0,4,o}', '${0,3,n}', '${300,1,N}'])
        data = rng.choice(['A 192.0.2.$', 'PTR host-$.example.net.', 'CNAME ${1,2}.sub', 'MX "$ mail$"',
                           r'TXT "\"$$ and \$ and $\" b"', 'AAAA 2001:db8::${0,4,x}'])
        words = [rng.choice(['1-4', '7-7', '1-30/9']), f'{number}.g{self.owners}'] + self.ttl_and_class()
        return ['$GENERATE ' + ' '.join(words + [data])]

    def include(self, depth):
        self.owners += 1
        name = f'part{self.owners}.zone'
        self.add_file(name, self.body(depth + 1))
        return [' '.join(['$INCLUDE', self.rng.choice([name, f'"{name}"'])] + self.fields.some_of('included'))]

    def body(self, depth):
        rng, lines = self.rng, []
        for _ in range(rng.randint(1, 12 >> 2 * depth or 1)):
            kind = rng.random()
            if kind < 0.55:
                lines += self.plain_records()
            elif kind < 0.7:
                lines += self.special_records()
            elif kind < 0.8:
                lines += self.generated_records()
            elif kind < 0.87 and depth < 2:
                lines += self.include(depth)
            else:
                lines.append(rng.choice(['$ORIGIN sub', f'$origin Other.{ZONE}.', '$TTL ' + self.ttl()]))
        return lines
