;;; accord-mode.el --- Specs of distributed protocols -*- lexical-binding: t; -*-

;; For Emacs 30 or newer, which has Eglot 1.17. Put this file on the `load-path', and into your settings:
;;
;;     (require 'accord-mode)
;;
;; `accordant' has to be on the PATH. In a clone of Accordant: pip install '.[editor]'

;;; Code:

(require 'eglot)

(defvar accord-mode-syntax-table
  (let ((table (make-syntax-table prog-mode-syntax-table)))
    (modify-syntax-entry ?# "<" table)
    (modify-syntax-entry ?\n ">" table)
    (modify-syntax-entry ?_ "_" table)
    table))

;; These three lists are written by editors/generate.py.
(defconst accord--declarations '(
  "ask" "assume" "async" "const" "counter" "definition" "enum" "eventually" "every" "fact"
  "function" "ghost" "history" "import" "invariant" "linearizable" "message" "object" "opaque"
  "operation" "ordered" "output" "parameter" "possible" "procedure" "protocol" "quorum" "record"
  "request" "role" "safety" "scenario" "service" "setting" "state" "timer" "union"))
(defconst accord--keywords '(
  "after" "and" "arm" "ask" "assert" "assume" "at" "await" "become" "before" "break" "broadcast"
  "by" "byzantine" "case" "choose" "clear" "const" "continue" "crash" "crashes" "disarm" "durable"
  "elif" "else" "except" "exists" "expect" "for" "forall" "forge" "from" "ghost" "idle" "if" "iff"
  "implies" "in" "includes" "inductive" "initial" "is" "leads" "let" "linearize" "match" "meanwhile"
  "most" "never" "not" "of" "on" "or" "output" "owned" "pass" "pick" "proof" "recover" "reply"
  "request" "requested" "require" "return" "send" "sent" "shrinks" "single" "some" "start" "stops"
  "survives" "timeout" "to" "try" "unreachable" "violation" "volatile" "when" "where" "while" "with"
  "without"))
(defconst accord--functions '(
  "abs" "age" "all" "any" "deadline" "enumerate" "is_prefix" "len" "max" "min" "old" "range"
  "repeated" "size" "sum"))

(defvar accord-mode-font-lock
  `((,(concat "^\\s-*"
              (regexp-opt accord--declarations 'symbols)
              "\\s-+\\(\\sw\\(?:\\sw\\|\\s_\\)*\\)")
     (1 font-lock-keyword-face) (2 font-lock-function-name-face))
    ("^\\(?:network\\|clocks +drift\\|upgrade +invariant\\|upgrades +from\\)\\_>\\|\\_<\\(?:public +operation\\|timers +late\\|messages +within\\|skew +[0-9]+\\|when +stable\\|with +fair\\|to +always\\|fifo\\|at most once\\|reliable\\|unreliable\\)\\_>" . font-lock-keyword-face)
    (,(regexp-opt accord--keywords 'symbols) . font-lock-keyword-face)
    (,(concat (regexp-opt accord--functions 'symbols) "(") 1 font-lock-builtin-face)
    ("\\_<\\(pending\\|invoked\\|linearized\\) +[A-Z]" 1 font-lock-keyword-face)
    (,(regexp-opt '("true" "false" "none" "zero" "self" "now") 'symbols) . font-lock-constant-face)
    ("\\_<[A-Z]\\(?:\\sw\\|\\s_\\)*" . font-lock-type-face)))

;;;###autoload
(define-derived-mode accord-mode prog-mode "Accord"
  "Edit specs of distributed protocols."
  (setq-local comment-start "# "
              comment-end ""
              indent-tabs-mode nil
              tab-width 4
              indent-line-function #'indent-relative
              font-lock-defaults '(accord-mode-font-lock)))

;;;###autoload
(add-to-list 'auto-mode-alist '("\\.accord\\'" . accord-mode))
(add-to-list 'eglot-server-programs '(accord-mode . ("accordant" "lsp")))
(add-hook 'accord-mode-hook #'eglot-ensure)

(defun accord--ask (command &rest arguments)
  "Have the server do COMMAND with this document and ARGUMENTS."
  (jsonrpc-request (or (eglot-current-server) (user-error "No language server runs here"))
                   :workspace/executeCommand
                   (list :command command
                         :arguments (vconcat (list (eglot-path-to-uri buffer-file-name)) arguments))
                   :timeout 600))

(defun accord-verify ()
  "Verify the spec, and list the verdicts on its properties."
  (interactive)
  (let ((report (accord--ask "accordant.verify")))
    (message "%s\n%s" (plist-get report :status)
             (mapconcat (lambda (property)
                          (format "  %s: %s" (plist-get property :name) (plist-get property :status)))
                        (plist-get report :properties) "\n"))))

(defun accord-show-execution (property)
  "Show the execution that breaks PROPERTY, by default that at point."
  (interactive (list (read-string "Property: " (thing-at-point 'symbol))))
  (let ((text (accord--ask "accordant.showExecution" property)))
    (if (stringp text)
        (with-current-buffer (get-buffer-create (format "*%s*" property))
          (erase-buffer)
          (insert text)
          (goto-char (point-min))
          (display-buffer (current-buffer)))
      (message "No execution of %s is known; verify the spec first" property))))

(provide 'accord-mode)
;;; accord-mode.el ends here
