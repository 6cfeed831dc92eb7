# The runtime of the assignment "dynamo" as one file, which the editor offers as a download.

editor-files: $(EDITOR_OUT)/dynamo-run.pyz

$(EDITOR_OUT)/dynamo-run.pyz: LICENSE src/course/dynamo/python/dynamo_api.py \
        $(wildcard $(addprefix src/,course/dynamo/runtime/*.py course/dynamo/runtime/page/* course/bridge/python/*.py gate/lab/page/*))
	@mkdir -p $(@D)
	$(call say,ZIP,$@)
	$(Q)python3 -B src/course/dynamo/runtime/pack.py $@
