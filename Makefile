# Gureum: one makefile for everything, `make help` lists what it can do.
#
#   make                   the programs, in build/release/
#   make MODE=asan unit    unit tests with AddressSanitizer and UndefinedBehaviorSanitizer
#   make test              installs what is missing, builds and tests; make test-all goes on with what takes longer
#
# Sources are found by wildcard: a new file in a known folder needs no edit here. Which folder goes into which
# library, and which libraries a program may link, is said below: libcore.a links with nothing but libc, and the unit
# tests of the pure folders and kvsim prove it by linking without libuv and RocksDB.

MODE  ?= release
BUILD ?= build
# A target's name cannot contain a space, but the path of the sources may.
ifneq ($(word 2,$(BUILD)),)
override BUILD := $(shell realpath -m --relative-to=. "$(BUILD)")
$(if $(word 2,$(BUILD)),$(error BUILD is '$(BUILD)', but make needs a build directory without spaces))
endif
OUT   := $(BUILD)/$(MODE)
OBJ   := $(OUT)/obj
GEN   := $(OUT)/gen

ifeq ($(origin CC),default)
CC := $(if $(filter fuzz,$(MODE)),clang-22,gcc)
endif
# A newer compiler has new warnings, which must not stop a user's build.
WERROR ?= $(if $(filter true,$(CI)),1,0)
OBJCOPY ?= objcopy
# ccache keeps objects outside the checkout, by content, compiler and flags. CCACHE= compiles without it.
ifeq ($(origin CCACHE),undefined)
CCACHE := $(if $(shell command -v ccache),scripts/check/ccache.sh)
endif
Q := $(if $(V),,@)
# $(call quote,TEXT) is one word for the shell. An absolute path needs it, because the path may contain spaces.
quote = '$(subst ','\'',$(1))'
rpath = -Xlinker -rpath -Xlinker $(call quote,$(1))

.DEFAULT_GOAL := all
.DELETE_ON_ERROR:
.SUFFIXES:
.SECONDARY:
MAKEFLAGS += --no-builtin-rules --no-print-directory

# ---- where the libraries are ----------------------------------------------------------------------------------
# Installed ones come from pkg-config, or are guessed when it is not there yet (deps.sh may be about to install
# it). `scripts/deps.sh --user` unpacks packages under .deps/ instead; those are searched first. RPATH rather than
# RUNPATH, because only RPATH is searched for the libraries of a library (RocksDB needs snappy).

ifneq ($(wildcard .deps/usr),)
DEPS := $(CURDIR)/.deps
# The libraries reveal the architecture. Debian 13 ships the kernel headers of all architectures in one package.
DEPS_ARCH := $(notdir $(wildcard .deps/usr/lib/*-linux-gnu*))
export PATH := $(DEPS)/run:$(PATH)
DEPS_CPPFLAGS := $(foreach d,$(DEPS_ARCH:%=include/%) include include/editline include/lua5.1,-idirafter $(call quote,$(DEPS)/usr/$(d)))
DEPS_LDFLAGS  := $(foreach d,$(DEPS_ARCH:%=lib/%) lib,-B.deps/usr/$(d) -L.deps/usr/$(d) $(call rpath,$(DEPS)/usr/$(d))) -Wl,--disable-new-dtags
endif

# $(call pkg-cflags,NAME) and $(call pkg-libs,NAME,FALLBACK)
pkg-cflags = $(shell pkg-config --cflags $(1) 2>/dev/null)
# Every link ends with -lm. An earlier one can crash the loader, because Debian sid's cjson uses libm without declaring it.
pkg-libs   = $(filter-out -lm,$(shell pkg-config --libs $(1) 2>/dev/null || echo '$(2)'))

# Fedora calls the module lua-5.1.
LUA := $(shell pkg-config --exists lua-5.1 2>/dev/null && echo lua-5.1 || echo lua5.1)
# src/gate/redis/lua/intern.c replaces Lua's hash of strings, which is possible only with the static library.
LUA_STATIC := $(wildcard $(shell $(CC) $(DEPS_LDFLAGS) -print-file-name=liblua5.1.a 2>/dev/null))
LUA_INTERN := -Wl,--wrap=luaS_newlstr,--undefined=__wrap_luaS_newlstr
# $(call lua-module,MODULE,LIBRARY): Debian packages a Lua module as a library. Other systems have only the module's file.
lua-module = $(firstword $(wildcard $(foreach d,lib64 lib local/lib64 local/lib,/usr/$(d)/lua/5.1/$(1).so)) -llua5.1-$(2))

# ROCKSDB_PREFIX=DIR selects another RocksDB. There is no -L, because DIR may have other versions of our other libraries.
ifneq ($(ROCKSDB_PREFIX),)
ROCKSDB_LIBDIR := $(shell for d in $(foreach d,lib lib64 lib/*-linux-gnu*,$(call quote,$(ROCKSDB_PREFIX))/$(d)); do \
                      if [ -e "$$d/librocksdb.so" ]; then realpath "$$d"; break; fi; done)
ROCKSDB_CPPFLAGS := -I$(call quote,$(ROCKSDB_PREFIX)/include)
ROCKSDB_LIBS := $(call quote,$(ROCKSDB_LIBDIR)/librocksdb.so) $(call rpath,$(ROCKSDB_LIBDIR))
else
ROCKSDB_CPPFLAGS := $(shell pkg-config --cflags-only-I rocksdb 2>/dev/null)
ROCKSDB_LIBS := $(call pkg-libs,rocksdb,-lrocksdb)
endif
ROCKSDB_VERSION := $(shell ROCKSDB_PREFIX=$(call quote,$(ROCKSDB_PREFIX)) scripts/deps/version.sh librocksdb-dev $(CC) $(CPPFLAGS) $(CFLAGS))
# RocksDB's own version.h is C++.
ROCKSDB_CPPFLAGS += -DENGINE_VERSION='"$(ROCKSDB_VERSION)"' -DENGINE_MAJOR=$(firstword $(subst ., ,$(ROCKSDB_VERSION)) 0)

UV_LIBS      := $(call pkg-libs,libuv,-luv -lpthread -ldl -lrt)
LZ4_LIBS     := $(call pkg-libs,liblz4,-llz4)
WIRE_LIBS    := $(call pkg-libs,libprotobuf-c liblz4,-lprotobuf-c -llz4)
CLI_LIBS     := $(call pkg-libs,jansson libedit,-ljansson -ledit)
HTTP_LIBS    := $(call pkg-libs,libmicrohttpd gnutls,-lmicrohttpd -lgnutls)
TLS_LIBS     := $(call pkg-libs,openssl,-lssl -lcrypto)
CONFUSE_LIBS := $(call pkg-libs,libconfuse,-lconfuse)
LUA_LIBS     := $(call lua-module,cjson,cjson) $(call lua-module,bit,bitop) \
                $(if $(LUA_STATIC),$(LUA_INTERN) $(LUA_STATIC),$(call pkg-libs,$(LUA),-llua5.1))
LDNS_LIBS    := $(call pkg-libs,ldns,-lldns)
CMOCKA_LIBS  := $(call pkg-libs,cmocka,-lcmocka)
JEMALLOC_LIBS := $(call pkg-libs,jemalloc,-ljemalloc)

# ---- flags ----------------------------------------------------------------------------------------------------
# CPPFLAGS, CFLAGS, LDFLAGS and LDLIBS belong to the user, so the flags that the build needs are in BASE_ variables.

WARNINGS := -Wall -Wextra -Wshadow -Wconversion $(if $(filter 1,$(WERROR)),-Werror)
BASE_CPPFLAGS := -D_GNU_SOURCE -Isrc -Iinclude -Itests $(DEPS_CPPFLAGS) $(sort $(call pkg-cflags,libuv libprotobuf-c liblz4))
EDIT_CPPFLAGS := $(call pkg-cflags,libedit)
LUA_CPPFLAGS  := $(call pkg-cflags,$(LUA))
# -fPIC: libkv.a goes into plugins and shared libraries, too.
BASE_CFLAGS := -std=gnu23 -fPIC -fvisibility=hidden -fno-omit-frame-pointer -fno-optimize-sibling-calls

# libuv casts between its handle types, so the optimiser must not assume that their fields are distinct.
BASE_CFLAGS += -fno-strict-aliasing

# A backtrace has functions and lines in every build; a debugger sees variables in a debug build, which takes longer.
BASE_CFLAGS += $(if $(filter debug,$(MODE)),-g,-g1)
# An object that does not name its checkout can be shared with other checkouts through the cache.
BASE_CFLAGS += $(call quote,-fdebug-prefix-map=$(CURDIR)=.)

ifeq ($(MODE),release)
BASE_CFLAGS += -O2 -fstack-protector-strong
# On x86, GCC clears and copies structs with `rep` instructions, which are slower than the C library for a few hundred bytes.
STRING_CFLAGS := $(shell $(CC) -mstringop-strategy=libcall -E - </dev/null >/dev/null 2>&1 && echo -mstringop-strategy=libcall)
BASE_CFLAGS += $(STRING_CFLAGS)
BASE_CPPFLAGS += $(if $(findstring _FORTIFY_SOURCE,$(CPPFLAGS) $(CFLAGS)),,-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2)
KVD_MALLOC  := $(JEMALLOC_LIBS)
else ifeq ($(MODE),debug)
BASE_CFLAGS += -O0
KVD_MALLOC  := $(JEMALLOC_LIBS)
else ifeq ($(MODE),mutants)
BASE_CFLAGS += -O2 -DMUTANTS
else ifeq ($(MODE),coverage)
BASE_CFLAGS += -O1 -fno-inline --coverage
BASE_LDFLAGS := --coverage
else ifeq ($(MODE),asan)
SANITIZE := -fsanitize=address,undefined -fno-sanitize-recover=all
BASE_CFLAGS += -O1
else ifeq ($(MODE),tsan)
SANITIZE := -fsanitize=thread
BASE_CFLAGS += -O1
else ifeq ($(MODE),fuzz)
SANITIZE := -fsanitize=address,undefined -fno-sanitize-recover=all
BASE_CFLAGS += -O1 -fsanitize=fuzzer-no-link
else
$(error MODE is one of debug, release, asan, tsan (coverage, fuzz and mutants are for their targets), not '$(MODE)')
endif
BASE_CFLAGS += $(SANITIZE)
BASE_LDFLAGS += $(SANITIZE) $(DEPS_LDFLAGS)

# Every test of cmocka is handed a state, and few have one.
$(OBJ)/tests/%.o: WARNINGS += -Wno-unused-parameter
# Optimising the unit tests takes longer than it saves. The code that they test keeps the flags of its build.
$(OBJ)/tests/unit/%.o: BASE_CFLAGS += $(if $(filter debug,$(MODE)),,-Og)

# ---- sources and libraries ------------------------------------------------------------------------------------

NODE_DIRS := base model ring $(addprefix server/,membership ring_paxos coord acceptor repair node storage/scheduler)
PURE_DIRS := $(NODE_DIRS) server/storage/cache collection round dns/zone dns/mirror
src-of = $(foreach d,$(1),$(sort $(wildcard src/$(d)/*.c src/$(d)/*/*.c src/$(d)/*/*/*.c)))
obj-of = $(addprefix $(OBJ)/,$(1:.c=.o))

CORE_SRC   := $(call src-of,$(PURE_DIRS))
WIRE_SRC   := $(call src-of,wire)
STORE_SRC  := $(call src-of,server/storage/engine)
UV_SRC     := $(call src-of,server/shell server/storage/thread)
SIM_SRC    := $(filter-out src/sim/explain/%,$(call src-of,sim))
CLIENT_SRC := $(call src-of,client)
CMD_SRC    := $(call src-of,app report net/ca dns/zonefile dns/server sim/explain cmd)
GATE_SRC   := $(call src-of,gate)
TLS_SRC    := $(call src-of,net/tls)
STREAM_SRC := $(call src-of,net/stream)
CHECK_SRC  := $(sort $(wildcard src/sim/check/check_*.c src/sim/check/history*.c))
CLIENT_PURE_SRC := $(filter-out src/client/shell/%,$(CLIENT_SRC))
PROTO      := $(sort $(wildcard proto/*.proto))
GEN_SRC    := $(PROTO:proto/%.proto=$(GEN)/%.pb-c.c)
GEN_HDR    := $(GEN_SRC:.c=.h)
GEN_OBJ    := $(GEN_SRC:.c=.o)

MAIN_SRC := $(foreach p,kvd kvcli kvcerts kvbench kvsim kvdns kvgate,src/cmd/$(p)/$(p).c)
PROGRAMS := $(patsubst %.c,$(OUT)/%,$(notdir $(MAIN_SRC)))
main-obj = $(call obj-of,$(filter %/$(1).c,$(MAIN_SRC)))
# These stay out of the archives, where a linker could take one of their commands for that of kvcli.
CERTS_SRC := $(filter src/cmd/kvcerts/%,$(CMD_SRC))

LIBCORE  := $(OUT)/libcore.a
LIBWIRE  := $(OUT)/libwire.a
LIBSTORE := $(OUT)/libstore.a
LIBUV    := $(OUT)/libuvshell.a
LIBSIM   := $(OUT)/libsim.a
LIBCLIENT := $(OUT)/libclient.a
LIBPURE  := $(OUT)/libclientpure.a
LIBCMD   := $(OUT)/libcmd.a
LIBAPP   := $(OUT)/libapp.a
LIBGATE  := $(OUT)/libgate.a
LIBTLS   := $(OUT)/libtls.a

$(LIBCORE):  $(call obj-of,$(CORE_SRC))
$(LIBWIRE):  $(call obj-of,$(WIRE_SRC)) $(GEN_OBJ)
$(LIBSTORE): $(call obj-of,$(STORE_SRC))
$(LIBUV):    $(call obj-of,$(UV_SRC) $(STREAM_SRC))
$(LIBSIM):   $(call obj-of,$(SIM_SRC))
$(LIBPURE):  $(call obj-of,$(CLIENT_PURE_SRC))
$(LIBCMD):   $(call obj-of,$(filter-out $(MAIN_SRC) $(CERTS_SRC),$(CMD_SRC)))
$(LIBAPP):   $(call obj-of,$(filter-out $(MAIN_SRC) $(CERTS_SRC) src/sim/% src/cmd/kvsim/% src/cmd/kvbench/%,$(CMD_SRC)))
$(LIBTLS):   $(call obj-of,$(TLS_SRC) src/client/shell/uv_keys.c)
$(LIBGATE):  $(call obj-of,$(GATE_SRC))
$(LIBCLIENT): $(call obj-of,$(filter-out src/client/shell/uv_keys.c,$(CLIENT_SRC)) $(STREAM_SRC))

ALL_LIBS := $(LIBCORE) $(LIBWIRE) $(LIBSTORE) $(LIBUV) $(LIBSIM) $(LIBPURE) $(LIBCMD) $(LIBAPP) $(LIBGATE) $(LIBTLS) $(LIBCLIENT)

# What applications link: one object with all that it needs of ours, so that only libuv, protobuf-c and lz4 remain,
# and with the names of its headers alone, so that a program may call its own functions as it likes.
LIBKV := $(OUT)/libkv.a
# The same and TLS, for clusters with keys.
LIBKVKEYS := $(OUT)/libkvkeys.a

# ---- what links what ------------------------------------------------------------------------------------------
# Each program takes from libcmd.a what its main file calls for. The programs of a cluster use libapp.a instead, which
# is the same without kvsim and kvbench, so that `cluster.sh up` need not wait for those.

# These come first, so that a library that is too old is refused before anything compiles.
$(OUT)/kvd: $(OUT)/storage.flags
$(PROGRAMS): $(OUT)/network.flags

$(OUT)/kvd:     $(call main-obj,kvd) $(LIBAPP) $(LIBUV) $(LIBTLS) $(LIBSTORE) $(LIBWIRE) $(LIBCORE)
$(OUT)/kvd:     BASE_LDLIBS := $(ROCKSDB_LIBS) $(UV_LIBS) $(WIRE_LIBS) $(CONFUSE_LIBS) $(TLS_LIBS) $(KVD_MALLOC)
$(OUT)/kvcli:   $(call main-obj,kvcli) $(LIBAPP) $(LIBTLS) $(LIBCLIENT) $(LIBWIRE) $(LIBCORE)
$(OUT)/kvcli:   BASE_LDLIBS := $(UV_LIBS) $(WIRE_LIBS) $(CLI_LIBS) $(TLS_LIBS)
$(OUT)/kvcerts: $(call obj-of,$(CERTS_SRC)) $(LIBAPP) $(LIBTLS) $(LIBCLIENT) $(LIBWIRE) $(LIBCORE)
$(OUT)/kvcerts: BASE_LDLIBS := $(UV_LIBS) $(WIRE_LIBS) $(TLS_LIBS)
# kvbench judges what it recorded by the simulator's checkers.
$(OUT)/kvbench: $(call main-obj,kvbench) $(call obj-of,$(CHECK_SRC)) $(LIBCMD) $(LIBTLS) $(LIBCLIENT) $(LIBWIRE) $(LIBCORE)
$(OUT)/kvbench: BASE_LDLIBS := $(UV_LIBS) $(WIRE_LIBS) $(CLI_LIBS) $(TLS_LIBS)
$(OUT)/kvsim:   $(call main-obj,kvsim) $(LIBCMD) $(LIBSIM) $(LIBPURE) $(LIBWIRE) $(LIBCORE)
$(OUT)/kvsim:   BASE_LDLIBS := $(WIRE_LIBS)

$(OUT)/kvdns:   $(call main-obj,kvdns) $(LIBAPP) $(LIBTLS) $(LIBCLIENT) $(LIBWIRE) $(LIBCORE)
$(OUT)/kvdns:   BASE_LDLIBS := $(UV_LIBS) $(HTTP_LIBS) $(WIRE_LIBS) $(CONFUSE_LIBS) $(TLS_LIBS) $(KVD_MALLOC)
$(OUT)/kvgate:  $(call main-obj,kvgate) $(LIBGATE) $(LIBAPP) $(LIBTLS) $(LIBCLIENT) $(LIBWIRE) $(LIBCORE)
$(OUT)/kvgate:  BASE_LDLIBS := $(UV_LIBS) $(WIRE_LIBS) $(CLI_LIBS) $(CONFUSE_LIBS) $(HTTP_LIBS) $(LUA_LIBS) $(TLS_LIBS) $(KVD_MALLOC)

# tests/unit/ mirrors src/. A unit test links by the GROUP that its name begins with, and with GROUP_support.c if there is one.
TEST_DIR := $(OUT)/tests/unit
UNIT_SRC := $(sort $(shell find tests/unit/ -name '*.c' 2>/dev/null))
TESTS    := $(patsubst %.c,$(TEST_DIR)/%,$(notdir $(filter %_test.c,$(UNIT_SRC))))
$(foreach s,$(filter %_test.c,$(UNIT_SRC)),$(eval $(TEST_DIR)/$(notdir $(s:.c=)): $(OBJ)/$(s:.c=.o)))
tests-of = $(filter $(addprefix $(TEST_DIR)/,$(addsuffix _%,$(1))),$(TESTS))

PURE_TESTS   := $(call tests-of,base model collection round ring swim hub paxos coord acceptor repair node rows scheduler)
WIRE_TESTS   := $(call tests-of,wire)
STORE_TESTS  := $(call tests-of,store)
SIM_TESTS    := $(call tests-of,sim)
CLIENT_TESTS := $(call tests-of,client)
SHELL_TESTS  := $(filter-out $(PURE_TESTS) $(WIRE_TESTS) $(STORE_TESTS) $(SIM_TESTS) $(CLIENT_TESTS),$(TESTS))

$(PURE_TESTS):   $(LIBCORE)
$(PURE_TESTS):   BASE_LDLIBS := $(LZ4_LIBS)
$(WIRE_TESTS):   $(LIBWIRE) $(LIBCORE)
$(WIRE_TESTS):   BASE_LDLIBS := $(WIRE_LIBS)
# What parts say to each other in these goes through the codec (tests/unit/tray.h).
TRAY_TESTS := $(call tests-of,swim hub paxos repair)
$(TRAY_TESTS): $(LIBWIRE)
$(TRAY_TESTS): BASE_LDLIBS := $(WIRE_LIBS)
$(STORE_TESTS):  $(LIBSTORE) $(LIBCORE)
$(STORE_TESTS):  BASE_LDLIBS := $(ROCKSDB_LIBS) $(LZ4_LIBS) -lpthread
$(SIM_TESTS):    $(LIBSIM) $(LIBPURE) $(LIBWIRE) $(LIBCORE)
$(SIM_TESTS):    BASE_LDLIBS := $(WIRE_LIBS)
$(TEST_DIR)/sim_explain_test: $(LIBCMD)
$(CLIENT_TESTS): $(LIBCLIENT) $(LIBWIRE) $(LIBCORE)
$(CLIENT_TESTS): BASE_LDLIBS := $(UV_LIBS) $(WIRE_LIBS)
$(SHELL_TESTS):  $(call obj-of,$(CHECK_SRC)) $(LIBGATE) $(LIBCMD) $(LIBUV) $(LIBTLS) $(LIBSTORE) $(LIBCLIENT) $(LIBWIRE) $(LIBCORE)
$(TEST_DIR)/uv_twin_test: $(LIBSIM) $(LIBPURE)
$(SHELL_TESTS):  BASE_LDLIBS := $(ROCKSDB_LIBS) $(UV_LIBS) $(WIRE_LIBS) $(CONFUSE_LIBS) $(CLI_LIBS) $(HTTP_LIBS) $(LUA_LIBS) $(LDNS_LIBS) $(TLS_LIBS)
# A test named *_oom_test has the allocator in between: tests/unit/oom.h makes the n-th allocation fail.
$(filter %_oom_test,$(TESTS)): BASE_LDFLAGS += -Wl,--wrap=malloc,--wrap=calloc,--wrap=realloc
$(foreach s,$(filter %_support.c,$(UNIT_SRC)),$(eval \
  $(call tests-of,$(patsubst %_support.c,%,$(notdir $(s)))): $(OBJ)/$(s:.c=.o)))

# Programs that test scripts use: tests/cluster/NAME.c and tests/sim/NAME.c.
TOOLS := $(patsubst %.c,$(OUT)/%,$(sort $(wildcard tests/cluster/*.c tests/sim/*.c)))
$(addprefix $(OUT)/tests/cluster/,transfers paged_values lose_page count_pages unclosed abandon_page): $(LIBCLIENT)
$(TOOLS): $(LIBWIRE) $(LIBCORE)
$(TOOLS): BASE_LDLIBS := $(UV_LIBS) $(WIRE_LIBS)
$(OUT)/tests/cluster/rows: $(LIBSTORE)
$(OUT)/tests/cluster/rows: BASE_LDLIBS := $(ROCKSDB_LIBS) $(WIRE_LIBS) -lpthread
$(OUT)/tests/cluster/turn: $(LIBKVKEYS)
$(OUT)/tests/cluster/turn: BASE_LDLIBS := $(UV_LIBS) $(WIRE_LIBS) $(TLS_LIBS)
$(OUT)/tests/cluster/dns_compare: BASE_LDLIBS := $(LDNS_LIBS)
FUZZ_DIR := $(OUT)/tests/fuzz
FUZZERS  := $(patsubst tests/fuzz/%.c,$(FUZZ_DIR)/%,$(sort $(wildcard tests/fuzz/*_fuzz.c)))
$(FUZZERS): $(LIBPURE) $(LIBGATE) $(LIBCMD) $(LIBTLS) $(LIBWIRE) $(LIBCORE)
$(FUZZERS): BASE_LDLIBS := $(WIRE_LIBS) $(TLS_LIBS)
# Outside the fuzz build, a harness replays its corpus.
$(FUZZERS): $(if $(filter fuzz,$(MODE)),,$(OBJ)/tests/fuzz/replay.o)
# The command table refers to every handler of the gateway.
$(FUZZ_DIR)/types_fuzz: $(LIBCLIENT)
$(FUZZ_DIR)/types_fuzz: BASE_LDLIBS += $(UV_LIBS) $(CLI_LIBS) $(CONFUSE_LIBS) $(HTTP_LIBS) $(LUA_LIBS)

# ---- rules ----------------------------------------------------------------------------------------------------

say = @printf '  %-5s %s\n' $(1) $(2)
# Most directories exist already, and a process for each of thousands of targets costs seconds.
make-dir = $(if $(realpath $(@D)),,@mkdir -p $(@D))
LINK = $(CC) $(BASE_LDFLAGS) $(CFLAGS) $(LDFLAGS)
# Prerequisites to link: objects first, then archives as one group (wire and client need core, core needs nothing).
link = $(LINK) -o $@ $(filter %.o,$^) -Wl,--start-group $(filter %.a,$^) -Wl,--end-group $(1) $(BASE_LDLIBS) $(LDLIBS) -lm

# Only src/wire/*.c and one of its tests see the generated headers; a use anywhere else does not compile.
PROTO_USERS := $(call obj-of,$(WIRE_SRC) tests/unit/wire/wire_onepass_test.c)
$(PROTO_USERS): BASE_CPPFLAGS += -I$(GEN)
$(PROTO_USERS): | $(GEN_HDR)
$(call obj-of,$(CMD_SRC)): BASE_CPPFLAGS += $(EDIT_CPPFLAGS)
$(call obj-of,$(GATE_SRC) tests/unit/gate/gate_lua_test.c): BASE_CPPFLAGS += $(LUA_CPPFLAGS)
ROCKSDB_USERS := $(call obj-of,$(STORE_SRC) tests/cluster/rows.c $(filter tests/unit/server/storage/% tests/unit/server/shell/%,$(UNIT_SRC)))
$(ROCKSDB_USERS): BASE_CPPFLAGS += $(ROCKSDB_CPPFLAGS)
$(ROCKSDB_USERS): $(OUT)/storage.flags

# The page's files are built into the gate.
$(OBJ)/src/gate/lab/http_page.o: $(wildcard src/gate/lab/page/*)
$(OBJ)/src/gate/http/http_route.o: src/gate/http/openapi.json

# A dependency file names its object through $(OUT), so that it applies whether BUILD is a relative or an absolute path.
DEPEND = -MMD -MP -MT '$(patsubst $(OUT:./%=%)/%,$$(OUT)/%,$@)'

$(OBJ)/%.o: %.c Makefile $(OUT)/compile.flags
	$(make-dir)
	$(call say,CC,$<)
	$(Q)$(CCACHE) $(CC) $(BASE_CFLAGS) $(WARNINGS) $(BASE_CPPFLAGS) $(CPPFLAGS) $(CFLAGS) $(DEPEND) -c -o $@ $<

$(GEN)/%.o: $(GEN)/%.c $(OUT)/compile.flags
	$(call say,CC,$<)
	$(Q)$(CCACHE) $(CC) $(BASE_CFLAGS) $(BASE_CPPFLAGS) -I$(GEN) $(CPPFLAGS) $(CFLAGS) -w $(DEPEND) -c -o $@ $<

$(GEN)/%.pb-c.c $(GEN)/%.pb-c.h: proto/%.proto | $(OUT)/compile.flags
	@mkdir -p $(@D)
	$(call say,PROTO,$<)
	$(Q)protoc-c --proto_path=proto --c_out=$(GEN) $<

# A fresh archive each time (`q` never replaces, so two folders may have files of one name); made anew too when a
# source file was removed, which no timestamp tells.
$(ALL_LIBS): $(OUT)/sources.list $(OUT)/link.flags
	$(call say,AR,$@)
	$(Q)rm -f $@ && $(AR) qcsD $@ $(filter %.o,$^)

# objcopy cannot hide the names in GCC's intermediate code, so with -flto the partial link must produce machine code.
PARTIAL_LTO = $(if $(filter -flto%,$(CFLAGS)),$(filter -flto%,$(CFLAGS)) \
              $(if $(findstring clang,$(shell $(CC) --version)),,-flinker-output=nolto-rel))
$(LIBKVKEYS): $(LIBTLS)
$(LIBKV) $(LIBKVKEYS): $(OUT)/%.a: $(LIBCLIENT) $(LIBWIRE) $(LIBCORE)
	$(call say,AR,$@)
	$(Q)$(CC) $(PARTIAL_LTO) -r -nostdlib -o $(OBJ)/$*.o -Wl,--whole-archive $(filter $(LIBCLIENT) $(LIBTLS),$^) -Wl,--no-whole-archive \
	    -Wl,--start-group $(LIBWIRE) $(LIBCORE) -Wl,--end-group
	$(Q)$(OBJCOPY) --localize-hidden $(OBJ)/$*.o
	$(Q)rm -f $@ && $(AR) qcsD $@ $(OBJ)/$*.o

ALL_SRC := $(sort $(CORE_SRC) $(WIRE_SRC) $(STORE_SRC) $(UV_SRC) $(SIM_SRC) $(CLIENT_SRC) $(CMD_SRC) $(GATE_SRC) $(TLS_SRC) $(STREAM_SRC) $(PROTO))
COMPILE_FLAGS := $(CC) $(CPPFLAGS) $(CFLAGS)
LINK_FLAGS    := $(LDFLAGS) $(LDLIBS) $(DEPS_LDFLAGS)
NETWORK_FLAGS := $(UV_LIBS) $(HTTP_LIBS) $(TLS_LIBS)
STORAGE_FLAGS := $(ROCKSDB_CPPFLAGS) $(ROCKSDB_LIBS)

# $(call record,FILE,VARIABLE[,GROUP]): FILE is rewritten whenever the variable changes, so a target can depend on the value.
# Before that, the versions of a GROUP of `deps.sh --table` are checked.
define record
ifneq ($$(strip $$(file <$(1))),$$(strip $$($(2))))
$(1): FORCE
endif
$(1):
	$(if $(3),@scripts/deps.sh --check=$(3))
	@mkdir -p $$(@D)
	@printf '%s\n' $$(call quote,$$($(2))) > $$@
endef
$(eval $(call record,$(OUT)/sources.list,ALL_SRC))
$(eval $(call record,$(OUT)/compile.flags,COMPILE_FLAGS,core))
$(eval $(call record,$(OUT)/network.flags,NETWORK_FLAGS,network))
$(eval $(call record,$(OUT)/storage.flags,STORAGE_FLAGS,storage))
$(eval $(call record,$(OUT)/link.flags,LINK_FLAGS))

# A complete build first looks for missing packages. A single program, such as kvsim, needs only some of them.
ifneq ($(filter all install,$(or $(MAKECMDGOALS),all)),)
ifeq ($(wildcard $(OUT)/kvd),)
$(OUT)/compile.flags $(OUT)/network.flags $(OUT)/storage.flags: | check-deps
endif
endif

$(PROGRAMS):
	$(call say,LD,$@)
	$(Q)$(call link)

$(TESTS):
	$(make-dir)
	$(call say,LD,$@)
	$(Q)$(call link,$(CMOCKA_LIBS))

$(TOOLS): $(OUT)/%: $(OBJ)/%.o
	@mkdir -p $(@D)
	$(call say,LD,$@)
	$(Q)$(call link)

$(FUZZERS): $(FUZZ_DIR)/%: $(OBJ)/tests/fuzz/%.o
	@mkdir -p $(@D)
	$(call say,LD,$@)
	$(Q)$(call link,$(if $(filter fuzz,$(MODE)),-fsanitize=fuzzer))

# `gureum` is cluster.sh, which finds the rest of itself by its link.
$(OUT)/gureum: scripts/cluster.sh
	@ln -sfn $(call quote,$(abspath $<)) $@

# ---- targets --------------------------------------------------------------------------------------------------

.PHONY: all cluster-programs libs tests tools test check test-all deps check-deps clean help FORCE

all: libs $(PROGRAMS) $(OUT)/gureum ## build the programs and libkv.a in build/MODE/ (MODE=release, debug, asan or tsan)

cluster-programs: $(addprefix $(OUT)/,kvd kvgate kvdns kvcli kvcerts gureum) $(LIBKV) $(LIBKVKEYS)

libs: $(ALL_LIBS) $(LIBKV) $(LIBKVKEYS)

tests: $(TESTS) tools

tools: $(TOOLS)

test: ## install missing packages, build, and run the unit tests, the simulations and the basic cluster tests
	@scripts/deps.sh --test
	@scripts/run-tests.sh --build $(BUILD) test

check: test ## the same as make test

test-all: ## run all that CI runs: source checks, sanitizers, simulations and cluster tests
	@scripts/run-tests.sh --build $(BUILD) all

deps: ## install the packages that the build needs
	@scripts/deps.sh

check-deps:
	@scripts/deps.sh --check

clean: ## remove all build output
	rm -rf $(BUILD)

help: ## print this list
	@sed -n 's/^\([a-z_.-]*\):.*## /\1\t/p' $(filter-out %.d,$(MAKEFILE_LIST)) | expand -t 23

include scripts/check/develop.mk
include scripts/packaging/install.mk
include src/course/playground/playground.mk
include src/course/editor/editor.mk
include src/course/dynamo/runtime/runtime.mk

-include $(shell find $(OUT) -type f -name '*.d' 2>/dev/null)
