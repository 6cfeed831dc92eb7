# Installation, Debian packages and the source tarball. The Makefile includes this file.

# Where `make install` puts things: GNU's names. PREFIX is the older one of `prefix`.
PREFIX      ?= /usr/local
prefix      ?= $(PREFIX)
exec_prefix ?= $(prefix)
bindir      ?= $(exec_prefix)/bin
libdir      ?= $(exec_prefix)/lib
includedir  ?= $(prefix)/include
datarootdir ?= $(prefix)/share
datadir     ?= $(datarootdir)
mandir      ?= $(datarootdir)/man
docdir      ?= $(datarootdir)/doc/gureum
unitdir     ?= $(exec_prefix)/lib/systemd/system
sysconfdir  ?= /etc
DESTDIR     ?=

.PHONY: stage install uninstall deb deb-files dist

VERSION := $(shell sed -n 's/^\#define KV_VERSION  *"\(.*\)"/\1/p' include/kv.h)

# Paths as seen from where it is: the tree may be moved, or installed below a DESTDIR.
from-pc = $${pcfiledir}/$(shell realpath -ms --relative-to='$(libdir)/pkgconfig' '$(1)')
define LIBKV_PC
prefix=$(call from-pc,$(prefix))
libdir=$(call from-pc,$(libdir))
includedir=$(call from-pc,$(includedir))
Name: $(1)
Description: client of the Gureum key-value store
Version: $(VERSION)
Requires: libuv libprotobuf-c liblz4 $(2)
Libs: -L$${libdir} -l$(1:lib%=%) -lm
Cflags: -I$${includedir}
endef

# For languages that load it. There is no link of the name libkv.so: -lkv goes on to mean libkv.a, and a program that
# is made with it starts wherever the library was installed, or is not. The number changes when an old program could
# not use a new library any more. It is never unloaded, because its SIGPIPE handler and its threads outlive a handle.
LIBKV_SO := $(OUT)/libkv.so.0 $(OUT)/libkvkeys.so.0
$(LIBKV_SO): $(OUT)/%.so.0: $(OUT)/%.a
	$(call say,LD,$@)
	$(Q)$(LINK) -shared -Wl,-z,nodelete -Wl,-soname,$(@F) -o $@ $(OBJ)/$*.o $(UV_LIBS) $(WIRE_LIBS) $(if $(filter libkvkeys,$*),$(TLS_LIBS)) -lm

MACHINE_OPTIONS = sed -n '/^Options:/,/^$$/ { s/^Options:/\nOptions for several machines:/; p; }'
SECTIONS_OF = sed -nE '/^(Commands|Options.*):$$/,/^$$/ { s/^(Commands|Options)(.*):$$/\n\1 of gureum $(1):/; p; }'
MAN := $(patsubst $(OUT)/%,$(OUT)/man/%.1,$(PROGRAMS) $(OUT)/gureum)
$(OUT)/man/gureum.1: scripts/backups.sh scripts/secret.sh
$(MAN): $(OUT)/man/%.1: $(OUT)/% scripts/packaging/man.awk
	@mkdir -p $(@D)
	@export PATH="$(abspath $(OUT)):$$PATH"; { $* --help $(if $(filter kvcli,$*),&& printf '\nEach command:\n' && kvcli help | sed 's/^/  /') \
	    $(if $(filter gureum,$*),&& gureum host --help | $(MACHINE_OPTIONS) && \
	        gureum backups --help | $(call SECTIONS_OF,backups) && gureum secret --help | $(call SECTIONS_OF,secret)); } | \
	    awk -v name=$* -v version=$(VERSION) -f scripts/packaging/man.awk > $@

# All is put below STAGE first, as it will lie below DESTDIR. scripts/packaging/install.sh copies it, and keeps a list of what it
# wrote, for `make uninstall`.
STAGE := $(OUT)/stage
INSTALLED = $(datadir)/gureum/installed
INSTALL_DIRS = prefix bindir libdir includedir datadir mandir docdir unitdir sysconfdir
place = install -D -m $(1) -t '$(STAGE)$(2)' $(3)
link-to = ln -srfn '$(STAGE)$(1)' '$(STAGE)$(2)'
stage: all $(LIBKV_SO) $(MAN)
	$(foreach d,$(INSTALL_DIRS),$(if $(filter /%,$($(d))),,$(error $(d)='$($(d))' is no full path)))
	@rm -rf $(STAGE)
	@$(call place,755,$(bindir),$(PROGRAMS))
	@$(call place,755,$(datadir)/gureum/scripts,scripts/cluster.sh scripts/keys.sh scripts/backups.sh scripts/secret.sh \
	    scripts/packaging/refresh-credentials.sh)
	@$(call place,644,$(datadir)/gureum/scripts/cluster,scripts/cluster/*.sh)
	@sed -i 's|^SERVICE_ETC=/etc/|SERVICE_ETC=$(sysconfdir)/|' '$(STAGE)$(datadir)/gureum/scripts/cluster/machine-service.sh' \
	    '$(STAGE)$(datadir)/gureum/scripts/keys.sh' '$(STAGE)$(datadir)/gureum/scripts/backups.sh'
	@$(call link-to,$(datadir)/gureum/scripts/cluster.sh,$(bindir)/gureum)
	@$(call link-to,$(bindir),$(datadir)/gureum/bin)
	@$(call place,644,$(libdir),$(LIBKV) $(LIBKVKEYS))
	@for l in libkv libkvkeys; do \
	    install -m 644 $(OUT)/$$l.so.0 '$(STAGE)$(libdir)'/$$l.so.$(VERSION) && ln -s $$l.so.$(VERSION) '$(STAGE)$(libdir)'/$$l.so.0 || exit; done
	$(file >$(OUT)/libkv.pc,$(call LIBKV_PC,libkv))$(file >$(OUT)/libkvkeys.pc,$(call LIBKV_PC,libkvkeys,openssl))@$(call place,644,$(libdir)/pkgconfig,$(OUT)/libkv.pc $(OUT)/libkvkeys.pc)
	@$(call place,644,$(includedir),$(wildcard include/*.h))
	@$(call place,644,$(datadir)/gureum/src/python/gureum,src/python/gureum/*.py src/python/gureum/py.typed)
	@$(call place,644,$(datadir)/gureum,proto/gureum.proto)
	@$(call place,644,$(datadir)/gureum/deploy,scripts/deploy/*)
	@$(call place,644,$(mandir)/man1,$(MAN))
	@install -D -m 644 scripts/packaging/completion.bash '$(STAGE)$(datadir)/bash-completion/completions/kvcli'
	@for p in gureum kvcerts; do ln -s kvcli '$(STAGE)$(datadir)/bash-completion/completions'/$$p || exit; done
	@for f in LICENSE README.md $(sort $(shell find docs -type f)); do \
	    install -D -m 644 $$f '$(STAGE)$(docdir)'/$$f || exit; done
	@$(call place,644,$(unitdir),scripts/packaging/*.service scripts/packaging/*.timer)
	@sed -i 's|@BINDIR@|$(bindir)|; s|@DATADIR@|$(datadir)|$(if $(filter /etc,$(sysconfdir)),,; s|/etc/gureum|$(sysconfdir)/gureum|; s|$${CONFIGURATION_DIRECTORY}|$(sysconfdir)/gureum|; /^ConfigurationDirectory=/d)' '$(STAGE)$(unitdir)'/gureum*.service

install: stage ## install the programs, libkv, headers, man pages, completion, systemd units and docs in prefix (/usr/local) under DESTDIR
	@scripts/packaging/install.sh add $(STAGE) '$(DESTDIR)' '$(INSTALLED)'
	$(if $(DESTDIR),,@ldconfig 2>/dev/null || true)

uninstall: ## remove the files that make install wrote; use the same prefix
	@rm -rf '$(DESTDIR)$(datadir)/gureum/src/python/gureum/__pycache__'
	@scripts/packaging/install.sh remove '$(DESTDIR)' '$(INSTALLED)'
	$(if $(DESTDIR),,@ldconfig 2>/dev/null || true)

deb: ## build the Debian packages gureum, libkv0 and libkv-dev in build/
	@scripts/deps.sh --deb
	@mkdir -p $(OUT)
	@flock $(OUT)/deb.lock $(MAKE) deb-files

# Two at once, as tests may be, would take each other's files away.
deb-files:
	@rm -rf $(OUT)/deb
	@$(MAKE) install STAGE=$(OUT)/deb.stage DESTDIR=$(OUT)/deb prefix=/usr >/dev/null
	@scripts/packaging/debian/build.sh $(OUT)/deb $(VERSION) $(BUILD)

# The same bytes from the same sources: order, owner and time say nothing of where it was made.
DIST := $(BUILD)/gureum-$(VERSION).tar.gz
dist: ## build a source tarball in build/
	@mkdir -p $(BUILD)
	@{ git ls-files 2>/dev/null || find $(TOP_FILES) -type f; } | LC_ALL=C sort | \
	    tar -cf - -T - --transform 's|^|gureum-$(VERSION)/|' --owner=0 --group=0 --numeric-owner --mtime=@0 | gzip -9n > $(DIST)
	@echo $(DIST)
TOP_FILES := src include proto tests scripts docs Makefile README.md LICENSE .ci .github .clang-format .devcontainer .dockerignore .gitattributes .gitignore
